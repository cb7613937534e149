# Alert rules for one Meros cluster. docs/reference/problems.md says what to do about each code.
groups:
  - name: meros
    rules:
      - alert: MerosNoLeader # also fires when no master can be scraped
        expr: absent(meros_master_leading == 1)
        for: 1m
        labels: {severity: critical}
        annotations: {summary: "No master leads, so no task can start."}
      - alert: MerosCritical # a master that is cut off reports no-leader although the others have one
        expr: max by (code) (meros_problems{scope="cluster", severity="critical", code!="no-leader"}) > 0
        for: 1m
        labels: {severity: critical}
        annotations: {summary: "{{ $labels.code }}: see meros status."}
      - alert: MerosWarning
        expr: max by (code) (meros_problems{scope="cluster", severity="warning"}) > 0
        for: 5m
        labels: {severity: warning}
        annotations: {summary: "{{ $labels.code }}: see meros status."}
      - alert: MerosWorkload
        expr: max by (code) (meros_problems{scope="framework", severity!="info"}) > 0
        for: 5m
        labels: {severity: warning}
        annotations: {summary: "{{ $labels.code }}: see meros status."}

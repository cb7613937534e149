# Alert rules for the jobs of durable launchers. docs/on-call.md says what to do about each.
# Failing and blocked schedules are problems, which MerosWorkload in alerts.yaml reports.
groups:
  - name: meros-launcher
    rules:
      - alert: MerosLauncherDown
        expr: max by (launcher) (meros_launcher_leading) == 0
        for: 2m
        labels: {severity: critical}
        annotations: {summary: "No instance of {{ $labels.launcher }} leads, so none of its jobs starts."}
      - alert: MerosJobsWaiting
        expr: max by (launcher, function) (meros_launcher_oldest_job_age_seconds{state="waiting"}) > 600
        for: 5m
        labels: {severity: warning}
        annotations: {summary: "A job of {{ $labels.function }} has waited for {{ $value | humanizeDuration }}."}
      - alert: MerosJobsFailing # a series that is new counts in full: increase() misses its first value
        expr: |
          sum by (launcher, function) (
            (meros_launcher_jobs_ended_total{outcome="failed"} unless meros_launcher_jobs_ended_total offset 10m)
              or increase(meros_launcher_jobs_ended_total{outcome="failed"}[10m]))
          / sum by (launcher, function) (
            (meros_launcher_jobs_ended_total unless meros_launcher_jobs_ended_total offset 10m)
              or increase(meros_launcher_jobs_ended_total[10m])) > 0.05
        for: 5m
        labels: {severity: warning}
        annotations: {summary: "{{ $value | humanizePercentage }} of the jobs of {{ $labels.function }} fail for good."}
      - alert: MerosJobsRetrying
        expr: |
          sum by (launcher, function) (rate(meros_launcher_retries_total[10m]))
            / sum by (launcher, function) (rate(meros_launcher_run_seconds_count[10m])) > 0.25
        for: 10m
        labels: {severity: warning}
        annotations: {summary: "{{ $value | humanizePercentage }} of the attempts of {{ $labels.function }} are retried."}
      - alert: MerosJobHung # over ten minutes, and ten times as long as nearly all of the last day's attempts
        expr: |
          max by (launcher, function) (meros_launcher_oldest_job_age_seconds{state="running"}) > 600
            > 10 * histogram_quantile(0.99, sum by (launcher, function, le) (rate(meros_launcher_run_seconds_bucket[1d])))
        for: 5m
        labels: {severity: warning}
        annotations: {summary: "A job of {{ $labels.function }} has run for {{ $value | humanizeDuration }}."}

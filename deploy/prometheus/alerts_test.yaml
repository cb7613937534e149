# For promtool test rules.
rule_files: [alerts.yaml]
tests:
  - interval: 1m
    input_series:
      - {series: 'meros_master_leading', values: 1x10 0x5}
      - {series: 'meros_problems{code="no-leader", scope="cluster", severity="critical"}', values: 1x10}
      - {series: 'meros_problems{code="no-slaves", scope="cluster", severity="critical"}', values: 1x10 stale}
      - {series: 'meros_problems{code="slave-silent", scope="cluster", severity="warning"}', values: 2x10 stale}
      - {series: 'meros_problems{code="leader-changed", scope="cluster", severity="info"}', values: 1x15}
      - {series: 'meros_problems{code="service-unavailable", scope="framework", severity="critical"}', values: 1x10 stale}
    promql_expr_test:
      - expr: count by (alertname, code) (ALERTS{alertstate="firing"})
        eval_time: 8m
        exp_samples:
          - {labels: '{alertname="MerosCritical", code="no-slaves"}', value: 1}
          - {labels: '{alertname="MerosWarning", code="slave-silent"}', value: 1}
          - {labels: '{alertname="MerosWorkload", code="service-unavailable"}', value: 1}
      - expr: count by (alertname, code) (ALERTS{alertstate="firing"})
        eval_time: 14m
        exp_samples:
          - {labels: '{alertname="MerosNoLeader"}', value: 1}

rule_files: [launcher_alerts.yaml]
tests:
  # The function "good" fires nothing.
  - interval: 1m
    input_series:
      - {series: 'meros_launcher_leading{launcher="jobs",instance="a"}', values: "1x30 0x10"}
      - {series: 'meros_launcher_leading{launcher="jobs",instance="b"}', values: "0x41"}
      - {series: 'meros_launcher_oldest_job_age_seconds{launcher="jobs",function="good",state="waiting"}', values: "0x41"}
      - {series: 'meros_launcher_oldest_job_age_seconds{launcher="jobs",function="good",state="running"}', values: "5x41"}
      - {series: 'meros_launcher_jobs_ended_total{launcher="jobs",function="good",outcome="failed"}', values: "0x41"}
      - {series: 'meros_launcher_jobs_ended_total{launcher="jobs",function="good",outcome="succeeded"}', values: "0+40x41"}
      - {series: 'meros_launcher_retries_total{launcher="jobs",function="good"}', values: "0x41"}
      - {series: 'meros_launcher_run_seconds_count{launcher="jobs",function="good"}', values: "0+100x41"}
      - {series: 'meros_launcher_run_seconds_bucket{launcher="jobs",function="good",le="1"}', values: "0+100x41"}
      - {series: 'meros_launcher_run_seconds_bucket{launcher="jobs",function="good",le="+Inf"}', values: "0+100x41"}
      - {series: 'meros_launcher_oldest_job_age_seconds{launcher="jobs",function="bad",state="waiting"}', values: "0+60x41"}
      - {series: 'meros_launcher_oldest_job_age_seconds{launcher="jobs",function="bad",state="running"}', values: "0+60x41"}
      - {series: 'meros_launcher_jobs_ended_total{launcher="jobs",function="bad",outcome="failed"}', values: "0+10x41"}
      - {series: 'meros_launcher_jobs_ended_total{launcher="jobs",function="bad",outcome="succeeded"}', values: "0+40x41"}
      - {series: 'meros_launcher_retries_total{launcher="jobs",function="bad"}', values: "0+50x41"}
      - {series: 'meros_launcher_run_seconds_count{launcher="jobs",function="bad"}', values: "0+100x41"}
      - {series: 'meros_launcher_run_seconds_bucket{launcher="jobs",function="bad",le="1"}', values: "0+100x41"}
      - {series: 'meros_launcher_run_seconds_bucket{launcher="jobs",function="bad",le="+Inf"}', values: "0+100x41"}
    alert_rule_test:
      - {alertname: MerosLauncherDown, eval_time: 30m}
      - alertname: MerosLauncherDown
        eval_time: 35m
        exp_alerts:
          - exp_labels: {launcher: jobs, severity: critical}
            exp_annotations: {summary: "No instance of jobs leads, so none of its jobs starts."}
      - alertname: MerosJobsWaiting
        eval_time: 20m
        exp_alerts:
          - exp_labels: {launcher: jobs, function: bad, severity: warning}
            exp_annotations: {summary: "A job of bad has waited for 20m 0s."}
      - alertname: MerosJobsFailing
        eval_time: 20m
        exp_alerts:
          - exp_labels: {launcher: jobs, function: bad, severity: warning}
            exp_annotations: {summary: "20% of the jobs of bad fail for good."}
      - alertname: MerosJobsRetrying
        eval_time: 20m
        exp_alerts:
          - exp_labels: {launcher: jobs, function: bad, severity: warning}
            exp_annotations: {summary: "50% of the attempts of bad are retried."}
      - alertname: MerosJobHung
        eval_time: 20m
        exp_alerts:
          - exp_labels: {launcher: jobs, function: bad, severity: warning}
            exp_annotations: {summary: "A job of bad has run for 20m 0s."}
  # After a restart, all calls of a rare function fail before its series is first scraped.
  - interval: 1m
    input_series:
      - {series: 'meros_launcher_jobs_ended_total{launcher="jobs",function="rare",outcome="failed"}', values: "0 stale _x18 50x20"}
      - {series: 'meros_launcher_jobs_ended_total{launcher="jobs",function="rare",outcome="succeeded"}', values: "1 stale _x18 0x20"}
    alert_rule_test:
      - alertname: MerosJobsFailing
        eval_time: 26m
        exp_alerts:
          - exp_labels: {launcher: jobs, function: rare, severity: warning}
            exp_annotations: {summary: "100% of the jobs of rare fail for good."}
      - {alertname: MerosJobsFailing, eval_time: 35m}

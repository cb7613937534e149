# Prometheus' configuration for three secured replicas that run Marathon and Chronos. Put your own host
# names in it, and the viewer's token and the CA's certificate beside it; see docs/operations.md.
global:
  scrape_interval: 15s

rule_files: [alerts.yaml, launcher_alerts.yaml]

scrape_configs:
  - job_name: meros
    scheme: https
    authorization: {credentials_file: prometheus.token}
    tls_config: {ca_file: ca.pem}
    static_configs:
      # A master's metrics include its node's launchers. Scraping those again would count jobs twice.
      - labels: {part: master}
        targets: &replicas ["product-0.product:5050", "product-1.product:5050", "product-2.product:5050"]

      # Set Config.Slave.Listen to ":5051". By default, the slave takes any free port.
      - labels: {part: slave}
        targets: ["product-0.product:5051", "product-1.product:5051", "product-2.product:5051"]

      # The path has the name that you pass to Node.Register. Add an entry for each controller.
      - labels: {part: marathon, __metrics_path__: /service/marathon/metrics/prometheus}
        targets: *replicas
      - labels: {part: chronos, __metrics_path__: /service/chronos/metrics/prometheus}
        targets: *replicas

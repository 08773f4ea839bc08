# Prometheus for the monitoring profile of compose.yaml.
global:
  scrape_interval: 5s
  evaluation_interval: 15s

rule_files: [alerts.yml]

scrape_configs:
  # The alerts expect this name.
  - job_name: lograft
    static_configs:
      - targets: ['lograft-1:8081', 'lograft-2:8081', 'lograft-3:8081']

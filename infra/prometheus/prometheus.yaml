# Scrapes /metrics on local port 9464, as served by strandline run --admin 9464, or npm start -- --keep.
global:
  scrape_interval: 15s
  evaluation_interval: 15s

rule_files: [alerts.yaml]

scrape_configs:
  - job_name: strandline
    static_configs:
      - targets: ['127.0.0.1:9464']

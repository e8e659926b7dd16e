# Scrapes one mocra node. The alerts and the Grafana dashboard expect the job name "mocra".
global:
  scrape_interval: 15s
  evaluation_interval: 15s

rule_files: [alerts.yml]

scrape_configs:
  - job_name: mocra
    static_configs:
      - targets: ["127.0.0.1:8080"]

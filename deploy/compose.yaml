# A node with Prometheus and Grafana, published on loopback only. See docs/guides/containers.md.
# Needs Docker Compose 2.23.1 or later for the inline configs.
services:
  node:
    build: { context: .., dockerfile: deploy/Dockerfile }
    image: mocra
    restart: unless-stopped
    stop_grace_period: 40s
    ports: ["127.0.0.1:8080:8080"]
    volumes:
      - data:/var/lib/mocra
      - ./mocra.toml:/etc/mocra/mocra.toml:ro
      - ./keys:/etc/mocra/keys:ro
    cap_drop: [ALL]
    security_opt: ["no-new-privileges:true", "seccomp=seccomp.json"]
    ulimits: { memlock: -1, nofile: 65536 }

  prometheus:
    image: prom/prometheus:v3.5.0
    restart: unless-stopped
    ports: ["127.0.0.1:9090:9090"]
    volumes:
      - prometheus:/prometheus
      - ./prometheus/alerts.yml:/etc/prometheus/alerts.yml:ro
    configs: [{ source: prometheus, target: /etc/prometheus/prometheus.yml }]

  grafana:
    image: grafana/grafana:11.6.0
    restart: unless-stopped
    ports: ["127.0.0.1:3000:3000"]
    volumes:
      - grafana:/var/lib/grafana
      - ./grafana:/etc/dashboards:ro
    configs:
      - { source: datasources, target: /etc/grafana/provisioning/datasources/mocra.yaml }
      - { source: dashboards, target: /etc/grafana/provisioning/dashboards/mocra.yaml }

volumes: { data: {}, prometheus: {}, grafana: {} }

configs:
  prometheus:
    content: |
      global: { scrape_interval: 15s, evaluation_interval: 15s }
      rule_files: [alerts.yml]
      scrape_configs:
        - job_name: mocra
          static_configs: [{ targets: ["node:8080"] }]
  datasources:
    content: |
      apiVersion: 1
      datasources: [{ name: Prometheus, type: prometheus, url: "http://prometheus:9090", isDefault: true }]
  dashboards:
    content: |
      apiVersion: 1
      providers: [{ name: mocra, type: file, options: { path: /etc/dashboards } }]

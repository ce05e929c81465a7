# Scrapes the five local nodes that `rumormill demo` starts, and loads the alert rules.
#
#   rumormill token --role metrics --for 365d > deploy/prometheus/token
#   prometheus --config.file=deploy/prometheus/prometheus.yml

global:
  scrape_interval: 5s
  evaluation_interval: 5s

rule_files: [alerts.yml]

scrape_configs:
  - job_name: rumormill
    authorization: { credentials_file: token }
    static_configs:
      - targets: ["127.0.0.1:7700", "127.0.0.1:7701", "127.0.0.1:7702", "127.0.0.1:7703", "127.0.0.1:7704"]

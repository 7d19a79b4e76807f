global:
  scrape_interval: 15s
  evaluation_interval: 15s

rule_files:
  - alerts.yml

scrape_configs:
  - job_name: quorate
    static_configs:
      - targets: ["quorate-0:9090", "quorate-1:9090", "quorate-2:9090"]

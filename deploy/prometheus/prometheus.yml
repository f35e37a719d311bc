# Scrapes a clone's Compose cluster. For yours, change the targets and the certificate paths.
# The alerts and the dashboard expect these job names.
global:
  scrape_interval: 5s
  evaluation_interval: 5s

rule_files: [alerts.yml]

scrape_configs:
  - job_name: cadastre
    scheme: https
    tls_config: &reader
      ca_file: /etc/cadastre/tls/ca.pem
      cert_file: /etc/cadastre/tls/reader.pem
      key_file: /etc/cadastre/tls/reader-key.pem
    static_configs:
      - targets: ["cadastre-1:7402", "cadastre-2:7402", "cadastre-3:7402"]
  - job_name: cadastre-router
    scheme: https
    tls_config: *reader
    static_configs:
      - targets: ["router-1:7702"]

# Scrapes every Atoll node over HTTPS with a token. See docs/guides/monitor.md.
# Relative paths start at the directory of this file.
global:
  scrape_interval: 15s
  evaluation_interval: 15s

rule_files:
  - alerts.yml

scrape_configs:
  # One job for each cluster. The alerts expect its name to begin with "atoll".
  - job_name: atoll
    scheme: https
    authorization:
      credentials_file: atoll-token
    tls_config:
      ca_file: atoll-ca.pem
    static_configs:
      # List every node, by a name or address in its certificate. Do not add a label `region`: Atoll's metrics use it.
      - targets:
          - 10.0.1.10:7443
          - 10.0.2.10:7443
          - 10.0.3.10:7443

# Scrapes a cluster with TLS and access control. Paths are relative to this file.
global:
  scrape_interval: 15s
  evaluation_interval: 15s

rule_files:
  - alerts.yml

scrape_configs:
  # The alerts take each job that begins with `steadfast` as one cluster.
  - job_name: steadfast
    scheme: https
    tls_config:
      ca_file: ca.pem
      # With --tls-client-auth required:
      # cert_file: client.pem
      # key_file: client.key
    authorization:
      # An API key with the role temporal-system:read.
      credentials_file: metrics-key
    static_configs:
      - targets: ["a:8233", "b:8233", "c:8233"]

  # For `steadfast backup --follow`. The alerts take each job that begins with `follow-steadfast` as one.
  # - job_name: follow-steadfast
  #   static_configs: [{ targets: ["a:8234"] }]

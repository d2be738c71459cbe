# A configuration of Prometheus for one Holdfast cluster; see docs/operate/prometheus.md.
# Paths are relative to this file.
rule_files:
  - holdfast.rules.yml

scrape_configs:
  # Use one job for each cluster. The rules and the dashboard expect its name to begin with "holdfast".
  - job_name: holdfast
    scrape_interval: 15s
    scheme: https
    # `holdfast cluster reader add prometheus --out /etc/prometheus/holdfast` writes these files.
    tls_config:
      ca_file: holdfast/ca.crt
      cert_file: holdfast/reader.crt
      key_file: holdfast/reader.key
    # List every server with its name or its address from cluster.xml, never a virtual IP.
    static_configs:
      - targets: ['db1:9453', 'db2:9453']

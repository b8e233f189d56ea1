global:
  scrape_interval: 15s
  evaluation_interval: 15s

rule_files: [alerts.yml]

scrape_configs:
  # All nodes of one cluster: only controllers know of offline partitions and unclean elections.
  - job_name: highwater
    static_configs:
      - targets: [kafka1:9644, kafka2:9644, kafka3:9644, controller1:9644, controller2:9644, controller3:9644]

# For `promtool test rules`: when the alerts begin and end, with the waits that they are shipped with.
rule_files: [../../../../docker/monitoring/alerts.yml]
tests:
  - name: an election before the first scrape is told once, whatever scrapes fail later
    interval: 1m
    input_series:
      - series: 'kafka_controller_controllerstats_uncleanleaderelections_total{job="highwater", instance="a"}'
        values: 1x59 stale 1x30
      - series: 'process_start_time_seconds{job="highwater", instance="a"}'
        values: 0x90
    promql_expr_test:
      - expr: count(ALERTS{alertname="UncleanLeaderElection", alertstate="firing"}) or vector(0)
        eval_time: 1m
        exp_samples: [{value: 1}]
      - expr: count(ALERTS{alertname="UncleanLeaderElection", alertstate="firing"}) or vector(0)
        eval_time: 20m
        exp_samples: [{value: 0}]
      - expr: count(ALERTS{alertname="UncleanLeaderElection", alertstate="firing"}) or vector(0)
        eval_time: 75m
        exp_samples: [{value: 0}]

  - name: lag outlasts a gap and a move of the coordinator, and ends
    interval: 1m
    input_series:
      - series: 'highwater_consumergroup_oldest_unread_age_seconds{job="highwater", instance="a", consumergroup="g", topic="t"}'
        values: 0+60x7 stale
      - series: 'highwater_consumergroup_oldest_unread_age_seconds{job="highwater", instance="b", consumergroup="g", topic="t"}'
        values: _x10 600+60x9 0x10
      - series: 'kafka_consumergroup_members{job="highwater", instance="a", consumergroup="g"}'
        values: 1x7 stale
      - series: 'kafka_consumergroup_members{job="highwater", instance="b", consumergroup="g"}'
        values: _x10 1x20
    promql_expr_test:
      - expr: count by (consumergroup) (ALERTS{alertname="ConsumerGroupLag", alertstate="firing"})
        eval_time: 14m
        exp_samples: []
      - expr: count by (consumergroup) (ALERTS{alertname="ConsumerGroupLag", alertstate="firing"})
        eval_time: 17m
        exp_samples:
          - {labels: '{consumergroup="g"}', value: 1}
      - expr: count by (consumergroup) (ALERTS{alertname="ConsumerGroupLag", alertstate="firing"})
        eval_time: 22m
        exp_samples: []

  - name: lag counts by its age, and only for a group in use
    interval: 1m
    input_series:
      - series: 'highwater_consumergroup_oldest_unread_age_seconds{job="highwater", consumergroup="stuck", topic="t"}'
        values: 0+60x30
      - series: 'kafka_consumergroup_members{job="highwater", consumergroup="stuck"}'
        values: 1x30
      - series: 'kafka_consumergroup_current_offset_sum{job="highwater", consumergroup="stuck", topic="t"}'
        values: 7x30
      - series: 'highwater_consumergroup_lag{job="highwater", consumergroup="stuck", topic="t"}'
        values: 11x30
      - series: 'highwater_consumergroup_oldest_unread_age_seconds{job="highwater", consumergroup="crashing", topic="t"}'
        values: 0+60x30
      - series: 'kafka_consumergroup_members{job="highwater", consumergroup="crashing"}'
        values: 1 0 0 0 1 0 0 0 1 0 0 0 1 0 0 0 1 0 0 0 1 0 0 0 1 0 0 0 1 0 0 0
      - series: 'highwater_consumergroup_oldest_unread_age_seconds{job="highwater", consumergroup="assigned", topic="t"}'
        values: 0+30x30
      - series: 'kafka_consumergroup_members{job="highwater", consumergroup="assigned"}'
        values: 0x30
      - series: 'kafka_consumergroup_current_offset_sum{job="highwater", consumergroup="assigned", topic="t"}'
        values: 0+5x30
      - series: 'highwater_consumergroup_oldest_unread_age_seconds{job="highwater", consumergroup="quiet", topic="t"}'
        values: 0x30
      - series: 'kafka_consumergroup_members{job="highwater", consumergroup="quiet"}'
        values: 1x30
      - series: 'highwater_consumergroup_oldest_unread_age_seconds{job="highwater", consumergroup="busy", topic="t"}'
        values: 2x30
      - series: 'kafka_consumergroup_members{job="highwater", consumergroup="busy"}'
        values: 1x30
      - series: 'kafka_consumergroup_current_offset_sum{job="highwater", consumergroup="busy", topic="t"}'
        values: 0+900000x30
      - series: 'highwater_consumergroup_lag{job="highwater", consumergroup="busy", topic="t"}'
        values: 30000x30
      - series: 'highwater_consumergroup_oldest_unread_age_seconds{job="highwater", consumergroup="abandoned", topic="t"}'
        values: 9000+60x30
      - series: 'kafka_consumergroup_members{job="highwater", consumergroup="abandoned"}'
        values: 0x30
      - series: 'kafka_consumergroup_current_offset_sum{job="highwater", consumergroup="abandoned", topic="t"}'
        values: 7x30
      - series: 'highwater_consumergroup_oldest_unread_age_seconds{job="highwater", consumergroup="visitor", topic="t"}'
        values: 9000+60x30
      - series: 'kafka_consumergroup_members{job="highwater", consumergroup="visitor"}'
        values: 0 1x2 0x26
      - series: 'kafka_consumergroup_current_offset_sum{job="highwater", consumergroup="visitor", topic="t"}'
        values: 0 0 5x28
    promql_expr_test:
      - expr: count by (consumergroup) (last_over_time(ALERTS{alertname="ConsumerGroupLag", alertstate="firing"}[30m]))
        eval_time: 30m
        exp_samples:
          - {labels: '{consumergroup="stuck"}', value: 1}
          - {labels: '{consumergroup="crashing"}', value: 1}
          - {labels: '{consumergroup="assigned"}', value: 1}

  - name: a service that has lost all its members is told for some hours, and a nightly job is not
    interval: 5m
    input_series:
      - series: 'highwater_consumergroup_oldest_unread_age_seconds{job="highwater", consumergroup="service", topic="t"}'
        values: 0x288 300+300x72
      - series: 'kafka_consumergroup_members{job="highwater", consumergroup="service"}'
        values: 2x288 0x72
      - series: 'highwater_consumergroup_oldest_unread_age_seconds{job="highwater", consumergroup="nightly", topic="t"}'
        values: 0x288 300+300x72
      - series: 'kafka_consumergroup_members{job="highwater", consumergroup="nightly"}'
        values: 0x276 1x11 0x72
    promql_expr_test:
      - expr: count by (consumergroup) (ALERTS{alertname="ConsumerGroupLag", alertstate="firing"})
        eval_time: 24h30m
        exp_samples:
          - {labels: '{consumergroup="service"}', value: 1}
      - expr: count by (consumergroup) (ALERTS{alertname="ConsumerGroupLag", alertstate="firing"})
        eval_time: 29h
        exp_samples: []

  - name: a disk that stays slow is told with its time, and a short spell is not
    interval: 15s
    input_series:
      - series: 'highwater_log_dir_slow{job="highwater", instance="a", log_dir="/data"}'
        values: 0 1x19 0x20
      - series: 'highwater_log_dir_typical_sync_seconds{job="highwater", instance="a", log_dir="/data"}'
        values: 0.001 6x19 0.001x20
      - series: 'highwater_log_dir_slow{job="highwater", instance="b", log_dir="/data"}'
        values: 0x12 1x2 0x25
      - series: 'highwater_log_dir_typical_sync_seconds{job="highwater", instance="b", log_dir="/data"}'
        values: 0.001x12 2x2 0.001x25
    alert_rule_test:
      - alertname: LogDirectorySlow
        eval_time: 4m
        exp_alerts:
          - exp_labels: {job: highwater, instance: a, log_dir: /data, severity: warning}
            exp_annotations:
              summary: A sync of /data on a takes 6s. Check that disk, and drain the broker if the others are fast.
              runbook: docs/monitoring.md#disks
      - alertname: LogDirectorySlow
        eval_time: 6m

  - name: damage is told if it stays, a repair for a day, and a scrub after two of its intervals
    interval: 1m
    input_series:
      - series: 'highwater_log_dir_damaged_logs{job="highwater", instance="a", log_dir="/data"}'
        values: 0 1x1600
      - series: 'highwater_log_dir_damaged_logs{job="highwater", instance="b", log_dir="/data"}'
        values: 0x8 1 1 0x1600
      - series: 'highwater_log_dir_last_repair_age_seconds{job="highwater", instance="b", log_dir="/data"}'
        values: _x10 0+60x1600
      - series: 'highwater_log_dir_scrub_age_seconds{job="highwater", instance="a", log_dir="/data"}'
        values: 1200000+60x1600
      - series: 'highwater_log_dir_scrub_age_seconds{job="highwater", instance="b", log_dir="/data"}'
        values: 600000+60x1600
      - series: 'highwater_log_dir_scrub_interval_seconds{job="highwater", instance="a", log_dir="/data"}'
        values: 604800x1600
      - series: 'highwater_log_dir_scrub_interval_seconds{job="highwater", instance="b", log_dir="/data"}'
        values: 604800x1600
    promql_expr_test:
      - expr: count by (alertname, instance) (ALERTS{alertstate="firing", log_dir="/data"})
        eval_time: 10m
        exp_samples:
          - {labels: '{alertname="DamagedData", instance="a"}', value: 1}
          - {labels: '{alertname="DamagedDataRepaired", instance="b"}', value: 1}
      - expr: count by (alertname, instance) (ALERTS{alertstate="firing", log_dir="/data"})
        eval_time: 25h
        exp_samples:
          - {labels: '{alertname="DamagedData", instance="a"}', value: 1}
          - {labels: '{alertname="ScrubOverdue", instance="a"}', value: 1}

  - name: a certificate is told in its last 30 days, and after its end
    interval: 1m
    input_series:
      - series: 'highwater_tls_certificate_days_left{job="highwater", instance="a", listener="SSL"}'
        values: 30 29 -1
    promql_expr_test:
      - expr: count(ALERTS{alertname="CertificateExpiresSoon", alertstate="firing"}) or vector(0)
        eval_time: 0m
        exp_samples: [{value: 0}]
      - expr: count_over_time(ALERTS{alertname="CertificateExpiresSoon", alertstate="firing"}[5m]) == bool 2
        eval_time: 2m
        exp_samples:
          - labels: '{alertname="CertificateExpiresSoon", alertstate="firing", instance="a", job="highwater", listener="SSL", severity="warning"}'
            value: 1

  - name: a job of brokers needs no active controller
    interval: 1m
    input_series:
      - series: 'kafka_controller_kafkacontroller_activecontrollercount{job="kafka-broker", instance="a"}'
        values: 0x20
      - series: 'kafka_controller_kafkacontroller_activecontrollercount{job="kafka-controller", instance="b"}'
        values: 1x9 0x10
    promql_expr_test:
      - expr: count(ALERTS{alertname="NoActiveController", alertstate="firing"}) or vector(0)
        eval_time: 5m
        exp_samples: [{value: 0}]
      - expr: count(ALERTS{alertname="NoActiveController", alertstate="firing"}) or vector(0)
        eval_time: 15m
        exp_samples: [{value: 1}]

  - name: only lasting refusals count, and no redirections
    interval: 1m
    input_series:
      - series: 'kafka_network_requestmetrics_errors_total{job="highwater", request="Produce", error="NOT_LEADER_OR_FOLLOWER"}'
        values: 0+9x40
      - series: 'kafka_network_requestmetrics_errors_total{job="highwater", request="Produce", error="KAFKA_STORAGE_ERROR"}'
        values: 0 1x18 2+1x20
    promql_expr_test:
      - expr: count(ALERTS{alertname="WritesRefused", alertstate="firing"}) or vector(0)
        eval_time: 7m
        exp_samples: [{value: 0}]
      - expr: count(ALERTS{alertname="WritesRefused", alertstate="firing"}) or vector(0)
        eval_time: 30m
        exp_samples: [{value: 1}]

  - name: lost dead letters are told for a quarter of an hour
    interval: 1m
    input_series:
      - series: 'highwater_share_dead_letters_lost_total{job="highwater", instance="a"}'
        values: 0x29 3x30
      - series: 'process_start_time_seconds{job="highwater", instance="a"}'
        values: 0x60
    promql_expr_test:
      - expr: count(ALERTS{alertname="DeadLettersLost", alertstate="firing"}) or vector(0)
        eval_time: 29m
        exp_samples: [{value: 0}]
      - expr: count(ALERTS{alertname="DeadLettersLost", alertstate="firing"}) or vector(0)
        eval_time: 31m
        exp_samples: [{value: 1}]
      - expr: count(ALERTS{alertname="DeadLettersLost", alertstate="firing"}) or vector(0)
        eval_time: 50m
        exp_samples: [{value: 0}]

  - name: a healthy cluster does not hide that another has no controller
    interval: 1m
    input_series:
      - series: 'kafka_controller_kafkacontroller_activecontrollercount{job="highwater", namespace="a", app_kubernetes_io_instance="kafka", instance="1"}'
        values: 1x9
      - series: 'kafka_controller_kafkacontroller_activecontrollercount{job="highwater", namespace="a", app_kubernetes_io_instance="kafka", instance="2"}'
        values: 0x9
      - series: 'kafka_controller_kafkacontroller_activecontrollercount{job="highwater", namespace="a", app_kubernetes_io_instance="other"}'
        values: 0x9
      - series: 'kafka_controller_kafkacontroller_activecontrollercount{job="highwater", namespace="b", app_kubernetes_io_instance="kafka"}'
        values: 0x9
      - series: 'kafka_controller_kafkacontroller_activecontrollercount{job="kubernetes-pods", kubernetes_namespace="c"}'
        values: 1x9
      - series: 'kafka_controller_kafkacontroller_activecontrollercount{job="kubernetes-pods", kubernetes_namespace="d"}'
        values: 0x9
      - series: 'kafka_controller_kafkacontroller_activecontrollercount{job="kafka-controller", env="dev"}'
        values: 1x9
      - series: 'kafka_controller_kafkacontroller_activecontrollercount{job="kafka-controller", env="prod"}'
        values: 0x9
    promql_expr_test:
      - expr: count by (env, namespace, kubernetes_namespace, app_kubernetes_io_instance) (ALERTS{alertname="NoActiveController", alertstate="firing"})
        eval_time: 5m
        exp_samples:
          - {labels: '{namespace="a", app_kubernetes_io_instance="other"}', value: 1}
          - {labels: '{namespace="b", app_kubernetes_io_instance="kafka"}', value: 1}
          - {labels: '{kubernetes_namespace="d"}', value: 1}
          - {labels: '{env="prod"}', value: 1}

  - name: an alert of a whole cluster names that cluster
    interval: 1m
    input_series:
      - series: 'kafka_controller_kafkacontroller_offlinepartitionscount{job="highwater", namespace="a", app_kubernetes_io_instance="kafka"}'
        values: 0x20
      - series: 'kafka_controller_kafkacontroller_offlinepartitionscount{job="highwater", namespace="a", app_kubernetes_io_instance="other"}'
        values: 2x20
      - series: 'kafka_network_requestmetrics_errors_total{job="highwater", namespace="a", app_kubernetes_io_instance="kafka", request="Produce", error="NOT_ENOUGH_REPLICAS"}'
        values: 7x20
      - series: 'kafka_network_requestmetrics_errors_total{job="highwater", namespace="a", app_kubernetes_io_instance="other", request="Produce", error="NOT_ENOUGH_REPLICAS"}'
        values: 0+1x20
      - series: 'highwater_consumergroup_oldest_unread_age_seconds{job="highwater", namespace="a", app_kubernetes_io_instance="kafka", consumergroup="g", topic="t"}'
        values: 0x20
      - series: 'highwater_consumergroup_oldest_unread_age_seconds{job="highwater", namespace="a", app_kubernetes_io_instance="other", consumergroup="g", topic="t"}'
        values: 20000x20
      - series: 'kafka_consumergroup_members{job="highwater", namespace="a", app_kubernetes_io_instance="kafka", consumergroup="g"}'
        values: 1x20
      - series: 'kafka_consumergroup_members{job="highwater", namespace="a", app_kubernetes_io_instance="other", consumergroup="g"}'
        values: 1x20
    promql_expr_test:
      - expr: count by (namespace, app_kubernetes_io_instance) (ALERTS{alertname="OfflinePartitions", alertstate="firing"})
        eval_time: 18m
        exp_samples:
          - {labels: '{namespace="a", app_kubernetes_io_instance="other"}', value: 1}
      - expr: count by (namespace, app_kubernetes_io_instance) (ALERTS{alertname="WritesRefused", alertstate="firing"})
        eval_time: 18m
        exp_samples:
          - {labels: '{namespace="a", app_kubernetes_io_instance="other"}', value: 1}
      - expr: count by (namespace, app_kubernetes_io_instance) (ALERTS{alertname="ConsumerGroupLag", alertstate="firing"})
        eval_time: 18m
        exp_samples:
          - {labels: '{namespace="a", app_kubernetes_io_instance="other"}', value: 1}

  - name: the start of a node does not bring back the old losses of its namesake in another cluster
    interval: 1m
    input_series:
      - series: 'kafka_controller_controllerstats_uncleanleaderelections_total{job="highwater", instance="kafka-0", namespace="a"}'
        values: 1x40
      - series: 'highwater_share_dead_letters_lost_total{job="highwater", instance="kafka-0", namespace="a"}'
        values: 1x40
      - series: 'process_start_time_seconds{job="highwater", instance="kafka-0", namespace="a"}'
        values: 0x40
      - series: 'process_start_time_seconds{job="highwater", instance="kafka-0", namespace="b"}'
        values: _x30 1800x10
    promql_expr_test:
      - expr: count(ALERTS) or vector(0)
        eval_time: 5m
        exp_samples: [{value: 2}]
      - expr: count(ALERTS) or vector(0)
        eval_time: 35m
        exp_samples: [{value: 0}]

  - name: a pod that is scraped for its annotations is missed, and no other program's
    interval: 1m
    input_series:
      - series: 'up{job="kubernetes-pods", app_kubernetes_io_name="highwater", instance="a"}'
        values: 0x9
      - series: 'up{job="kubernetes-pods", app_kubernetes_io_name="shop", instance="b"}'
        values: 0x9
      - series: 'up{job="highwater", app_kubernetes_io_name="highwater", instance="c"}'
        values: 0x9
    promql_expr_test:
      - expr: count by (instance) (ALERTS{alertname="NodeDown", alertstate="firing"})
        eval_time: 5m
        exp_samples:
          - {labels: '{instance="a"}', value: 1}
          - {labels: '{instance="c"}', value: 1}

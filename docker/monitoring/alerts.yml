# Alerts for Prometheus. Nodes are one cluster if they agree in the labels job, env (Confluent's), namespace (in some
# set-ups kubernetes_namespace) and app_kubernetes_io_instance (the Helm release). All but job may be missing.
# A rule's `runbook` names the section of the manual that helps.
groups:
  - name: highwater
    rules:
      - alert: NodeDown
        expr: up{job=~"highwater|kafka-broker|kafka-controller"} == 0 or up{app_kubernetes_io_name="highwater"} == 0
        for: 1m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} is down or unreachable: Prometheus cannot scrape its metrics."
          runbook: docs/troubleshooting.md#messages

      - alert: NoActiveController
        expr: >
          sum by (job, env, namespace, kubernetes_namespace, app_kubernetes_io_instance)
              (kafka_controller_kafkacontroller_activecontrollercount{job!="kafka-broker"}) == 0
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: No controller is active, so no partition leader can be elected.
          runbook: docs/operations.md#the-controller-quorum

      - alert: OfflinePartitions
        expr: >
          sum by (job, env, namespace, kubernetes_namespace, app_kubernetes_io_instance)
              (kafka_controller_kafkacontroller_offlinepartitionscount) > 0
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: "{{ $value }} partitions have no leader, and can be neither written nor read."
          runbook: docs/recovery.md#a-partition-without-a-leader

      - alert: UnderMinIsrPartitions
        expr: kafka_server_replicamanager_underminisrpartitioncount > 0
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: "{{ $value }} partitions that {{ $labels.instance }} leads have fewer in-sync replicas than min.insync.replicas, and reject writes with acks=all."
          runbook: docs/replication.md#the-in-sync-replicas

      - alert: UnderReplicatedPartitions
        expr: kafka_server_replicamanager_underreplicatedpartitions > 0
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "{{ $value }} partitions that {{ $labels.instance }} leads have a replica that is not in sync."
          runbook: docs/replication.md#the-in-sync-replicas

      # The second half is for a controller that has elected before it was first scraped.
      - alert: UncleanLeaderElection
        expr: >
          increase(kafka_controller_controllerstats_uncleanleaderelections_total[15m]) > 0
          or (kafka_controller_controllerstats_uncleanleaderelections_total > 0
              and on (job, env, namespace, kubernetes_namespace, app_kubernetes_io_instance, instance)
              time() - process_start_time_seconds < 15 * 60)
        labels: {severity: critical}
        annotations:
          summary: "{{ $labels.instance }} has elected a leader that may lack acknowledged records."
          runbook: docs/recovery.md#truncated-records

      - alert: OfflineLogDirectory
        expr: kafka_log_logmanager_offlinelogdirectorycount > 0
        labels: {severity: critical}
        annotations:
          summary: "{{ $labels.instance }} has a log directory that has failed."
          runbook: docs/recovery.md#disks

      - alert: LogDirectoryAlmostFull
        expr: highwater_log_dir_usable_bytes / highwater_log_dir_total_bytes < 0.1
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.log_dir }} on {{ $labels.instance }} has {{ $value | humanizePercentage }} of its disk left."
          runbook: docs/operations.md#move-a-replica-to-another-disk

      - alert: LogDirectorySlow
        expr: highwater_log_dir_typical_sync_seconds and highwater_log_dir_slow == 1
        for: 1m
        labels: {severity: warning}
        annotations:
          summary: "A sync of {{ $labels.log_dir }} on {{ $labels.instance }} takes {{ $value | humanizeDuration }}. Check that disk, and drain the broker if the others are fast."
          runbook: docs/monitoring.md#disks

      # Damage that has a sound copy is repaired within seconds.
      - alert: DamagedData
        expr: highwater_log_dir_damaged_logs > 0
        for: 5m
        labels: {severity: critical}
        annotations:
          summary: "{{ $labels.log_dir }} on {{ $labels.instance }} has damaged batches that are not repaired. highwater doctor names them."
          runbook: docs/recovery.md#damaged-data

      - alert: DamagedDataRepaired
        expr: highwater_log_dir_last_repair_age_seconds < 24 * 60 * 60
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} has repaired damaged data in {{ $labels.log_dir }} within the last day. Check that disk."
          runbook: docs/monitoring.md#damage-and-the-scrub

      - alert: ScrubOverdue
        expr: highwater_log_dir_scrub_age_seconds > 2 * highwater_log_dir_scrub_interval_seconds
        for: 1h
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.log_dir }} on {{ $labels.instance }} has had no full scrub for {{ $value | humanizeDuration }}."
          runbook: docs/monitoring.md#damage-and-the-scrub

      # For every budget. Those of requests fill and empty with the load, and fire only if they stay full.
      - alert: MemoryAlmostFull
        expr: highwater_memory_used_bytes / highwater_memory_limit_bytes > 0.75
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} uses {{ $value | humanizePercentage }} of its memory budget {{ $labels.budget }}."
          runbook: docs/troubleshooting.md#memory-is-almost-full

      - alert: CertificateExpiresSoon
        expr: highwater_tls_certificate_days_left < 30
        labels: {severity: warning}
        annotations:
          summary: "A certificate in the chain of {{ $labels.listener }} on {{ $labels.instance }} has {{ $value }} days left."
          runbook: docs/monitoring.md#alerts

      - alert: SchemaRegistryFailing
        expr: >
          highwater_schema_registry_available == 0
          or sum without (status) (rate(highwater_schema_registry_responses_total{status="5xx"}[2m])) > 0
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "The schema registry of {{ $labels.instance }} cannot read its topic, or keeps failing requests."
          runbook: docs/troubleshooting.md#the-schema-registry-fails

      # Not the errors by which a client is sent to another leader.
      - alert: WritesRefused
        expr: >
          sum by (job, env, namespace, kubernetes_namespace, app_kubernetes_io_instance, error)
              (rate(kafka_network_requestmetrics_errors_total{request="Produce",
              error!~"NONE|NOT_LEADER_OR_FOLLOWER|FENCED_LEADER_EPOCH"}[2m])) > 0
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "Produce requests keep failing with the error {{ $labels.error }}."
          runbook: docs/monitoring.md#alerts

      # For a group in use: it has had members or new commits in the last 5 minutes. Or it has had members for 20 of the
      # last 24 hours, so that its consumers have probably crashed. The age is missing while a leader does not answer,
      # and moves with its coordinator; neither may restart the wait.
      - alert: ConsumerGroupLag
        expr: >
          max by (job, env, namespace, kubernetes_namespace, app_kubernetes_io_instance, consumergroup, topic)
              (last_over_time(highwater_consumergroup_oldest_unread_age_seconds[5m])) > 5 * 60
          and on (job, env, namespace, kubernetes_namespace, app_kubernetes_io_instance, consumergroup) (
              max_over_time(kafka_consumergroup_members[5m]) > 0
              or changes(kafka_consumergroup_current_offset_sum[5m]) > 0
              or count_over_time((max by (job, env, namespace, kubernetes_namespace, app_kubernetes_io_instance, consumergroup)
                  (kafka_consumergroup_members) > 0)[1d:15m]) >= 20 * 4)
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: "A record of topic {{ $labels.topic }} has been waiting for consumer group {{ $labels.consumergroup }} for {{ $value | humanizeDuration }}."
          runbook: docs/monitoring.md#consumer-lag

      - alert: ConsumerGroupLagUnknown
        expr: highwater_consumergroup_unknown_lags + highwater_consumergroups_left_out > 0
        for: 15m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} cannot report the lag of some consumer groups, so the ConsumerGroupLag alert may not fire for them."
          runbook: docs/monitoring.md#consumer-lag

      - alert: DeadLettersWaiting
        expr: highwater_share_dead_letters_waiting > 0
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "{{ $value }} records on {{ $labels.instance }} are waiting to be written to a dead-letter topic. The share group stops when its window is full."
          runbook: docs/groups.md#dead-letters

      # The second half is for a broker that has lost some before it was first scraped.
      - alert: DeadLettersLost
        expr: >
          increase(highwater_share_dead_letters_lost_total[15m]) > 0
          or (highwater_share_dead_letters_lost_total > 0
              and on (job, env, namespace, kubernetes_namespace, app_kubernetes_io_instance, instance)
              time() - process_start_time_seconds < 15 * 60)
        labels: {severity: critical}
        annotations:
          summary: "{{ $labels.instance }} has skipped failed records of a share group without writing them to the dead-letter topic."
          runbook: docs/groups.md#dead-letters

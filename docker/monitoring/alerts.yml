# Alert rules for Prometheus, which scrapes /metrics of every broker in a job named lograft.
groups:
  - name: lograft
    rules:
      - alert: LograftBrokerDown
        expr: up{job="lograft"} == 0
        for: 1m
        labels: { severity: critical }
        annotations:
          summary: '{{ $labels.instance }} does not answer'
          description: Its partitions are led by other brokers, as long as a majority of their replicas runs. Read its log, and start it again.
      - alert: LograftSupervisedBrokerDown
        expr: lograft_broker_up == 0 or increase(lograft_broker_restarts_total[10m]) > 3
        for: 1m
        labels: { severity: critical }
        annotations:
          summary: 'Broker {{ $labels.broker }} on {{ $labels.instance }} is down, or keeps being restarted'
          description: The other brokers of its host continue. The events host.broker.restarting in the log have the reason.
      - alert: LograftNoController
        expr: sum(lograft_controller) == 0
        for: 1m
        labels: { severity: critical }
        annotations:
          summary: The cluster has no controller
          description: Topics cannot be created or changed. A majority of the controllers must run and reach each other; `lograft cluster status` names them.
      - alert: LograftPartitionsLeaderless
        expr: max(lograft_partitions_leaderless) > 0
        for: 1m
        labels: { severity: critical }
        annotations:
          summary: '{{ $value }} partitions have no leader'
          description: Clients cannot use them. Start a majority of their replicas; `lograft cluster status` names them.
      - alert: LograftPartitionsUnderMinInSync
        expr: max(lograft_partitions_under_min_insync) > 0
        for: 1m
        labels: { severity: critical }
        annotations:
          summary: '{{ $value }} partitions have fewer in-sync replicas than min.insync.replicas'
          description: Producers with acks=all are rejected. Start or add replicas; `lograft cluster status` names the partitions.
      - alert: LograftPartitionsUnderReplicated
        expr: max(lograft_partitions_under_replicated) > 0
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: '{{ $value }} partitions have replicas that are not in sync'
          description: They tolerate fewer failures, so do not restart other brokers. `lograft cluster status` shows which broker is behind, and whether a slow leader is the cause.
      - alert: LograftPartitionsOffline
        expr: lograft_partitions_offline > 0
        for: 1m
        labels: { severity: critical }
        annotations:
          summary: '{{ $value }} replicas on {{ $labels.instance }} are offline'
          description: They are damaged or cannot be opened. The event partition.offline in the log says why, and what to do.
      - alert: LograftDamageUnrepaired
        expr: lograft_replicas_damaged > 0
        for: 5m
        labels: { severity: critical }
        annotations:
          summary: '{{ $value }} replicas on {{ $labels.instance }} stay damaged'
          description: Consumers may stop at the damage. Start all other replicas, and check the disk and its space. `lograft cluster status` names the offsets.
      - alert: LograftPartitionsWithoutMajority
        expr: sum(lograft_partitions_without_majority) > 0
        for: 1m
        labels: { severity: critical }
        annotations:
          summary: '{{ $value }} partitions wait for a majority of their replicas'
          description: Producers with acks=all are rejected until a repair has ended. Start all replicas; `lograft cluster status` names the partitions.
      - alert: LograftDiskFull
        expr: >-
          lograft_disk_out_of_space > 0
          or increase(lograft_events_total{event=~"disk.low|log.waiting"}[5m]) > 0
          or (lograft_events_total{event=~"disk.low|log.waiting"} unless lograft_events_total offset 5m)
        labels: { severity: critical }
        annotations:
          summary: The disk of {{ $labels.instance }} is full
          description: Its partitions move to other replicas, or refuse producers until there is room. Delete topics or records, shorten a retention, or enlarge the disk.
      - alert: LograftMemoryShareFilling
        expr: lograft_memory_fill_ratio > 0.8
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: 'The memory for {{ $labels.use }} on {{ $labels.instance }} is {{ $value | humanizePercentage }} full'
          description: At the limit, requests wait or are rejected, or idle state expires early. Remove what is unused, or give all brokers more memory.
      - alert: LograftErrors
        # A counter begins with its first event, which increase() does not see.
        expr: >-
          increase(lograft_events_total{level="error"}[5m]) > 0
          or (lograft_events_total{level="error"} unless lograft_events_total offset 5m)
        labels: { severity: warning }
        annotations:
          summary: '{{ $labels.instance }} has reported {{ $labels.event }}'
          description: The log of the broker says what happened and what to do.
      - alert: LograftReplicationLag
        expr: max by (instance, broker, topic) (lograft_replication_lag_records) > 10000
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: A replica of {{ $labels.topic }} is {{ $value }} records behind
          description: Its broker is down, or it or the leader is too slow; `lograft cluster status` says which. The topic survives fewer failures until it has caught up.
      - alert: LograftSnapshotHoldStalled
        expr: max by (topic) (lograft_snapshot_hold_stalled_seconds) > 0
        for: 1h
        labels: { severity: warning }
        annotations:
          summary: 'A snapshot name has kept {{ $labels.topic }} from shrinking for {{ $value | humanizeDuration }}'
          description: Its application is gone or was rolled back, so the log grows and keeps deleted keys. `lograft topic retention` names it, and says what to do.
      - alert: LograftCopyStale
        expr: min by (job, source, state) (lograft_copy_age_seconds{state!="agreed"}) > 60
        for: 2m
        labels: { severity: warning }
        annotations:
          summary: The copy of {{ $labels.source }} is {{ $value }} s old
          description: A failover would lose what is newer. Check that lograft migrate --follow runs, and read its output. If the clients have moved here, run lograft cluster promote.
      - alert: LograftCopyProblems
        expr: min by (job, source, state) (lograft_copy_problems{state!="agreed"}) > 0
        for: 15m
        labels: { severity: warning }
        annotations:
          summary: The copy of {{ $labels.source }} has {{ $value }} problems
          description: Configs, offsets, ACLs or schemas may be missing after a failover. The output of lograft migrate names them.
      - alert: LograftGroupLagUnknown
        expr: lograft_group_lag_unknown_partitions > 0
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: The lag of {{ $labels.group }} lacks {{ $value }} partitions of {{ $labels.topic }}
          description: No leader responds for them. Check that their brokers are running and can be reached.
      - alert: LograftBrokerSlow
        expr: lograft_broker_slow > 0
        for: 1m
        labels: { severity: warning }
        annotations:
          summary: '{{ $labels.instance }} is slow because of its {{ $labels.cause }}'
          description: The clients of the partitions that it leads wait longer. `lograft cluster status` compares the latencies of the brokers.
      - alert: LograftBrokerDegraded
        expr: lograft_broker_degraded{cause!="operator"} > 0
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: '{{ $labels.instance }} has given up its partitions because of its {{ $labels.cause }}'
          description: The other brokers carry its load. It may look well only because it is idle; its event broker.degraded has the measurement.
      - alert: LograftDiskSlow
        # This also fires if all disks are slow. A hung disk adds nothing to the histogram, and a single broker has no gauge.
        expr: >-
          max without (of) (lograft_broker_latency_seconds{of="sync"}) > 0.5
          or rate(lograft_disk_sync_duration_seconds_sum[2m]) / rate(lograft_disk_sync_duration_seconds_count[2m]) > 0.5
        for: 3m
        labels: { severity: warning }
        annotations:
          summary: 'A sync on {{ $labels.instance }} takes {{ $value | humanizeDuration }}'
          description: Producers with acks=all wait if a majority of the replicas is this slow. Check the device and its limits on IOPS and throughput.
      - alert: LograftProduceSlow
        # This names no broker, because a healthy leader also waits for slow followers.
        expr: max(histogram_quantile(0.5, rate(lograft_request_duration_seconds_bucket{api="Produce"}[2m])) > 0.5)
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: 'The median Produce request to some partitions takes {{ $value | humanizeDuration }}'
          description: If `lograft cluster status` names no slow broker, the whole cluster is overloaded.
      - alert: LograftEventLoopDelay
        expr: lograft_event_loop_delay_seconds{quantile="0.99"} > 0.1
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: '{{ $labels.instance }} answers late'
          description: Its event loop is delayed by {{ $value }} s. Its events loop.stalled name the cause.

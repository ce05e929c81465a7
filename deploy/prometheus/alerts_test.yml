# promtool test rules deploy/prometheus/alerts_test.yml

rule_files: [alerts.yml]
evaluation_interval: 1m

tests:
  - name: a healthy cluster raises no alerts
    interval: 1m
    input_series:
      - { series: 'rumormill_members{job="rumormill",instance="a",status="alive"}', values: "2x30" }
      - { series: 'rumormill_members{job="rumormill",instance="b",status="alive"}', values: "2x30" }
      - { series: 'rumormill_members{job="rumormill",instance="a",status="down"}', values: "0x30" }
      - { series: 'rumormill_build_info{job="rumormill",instance="a"}', values: "1x30" }
      - { series: 'rumormill_build_info{job="rumormill",instance="b"}', values: "1x30" }
      - { series: 'rumormill_store_version{job="rumormill",instance="a"}', values: "7x30" }
      - { series: 'rumormill_store_version{job="rumormill",instance="b"}', values: "7x30" }
      - { series: 'rumormill_throttled_total{job="rumormill",instance="a"}', values: "0+10x30" }
      - { series: 'rumormill_refutations_total{job="rumormill",instance="a"}', values: "1x30" }
    alert_rule_test:
      - { alertname: RumormillMembersDown, eval_time: 20m, exp_alerts: [] }
      - { alertname: RumormillViewsDiffer, eval_time: 20m, exp_alerts: [] }
      - { alertname: RumormillNodeAlone, eval_time: 20m, exp_alerts: [] }
      - { alertname: RumormillStoresDiffer, eval_time: 20m, exp_alerts: [] }
      - { alertname: RumormillLimiterHoldsBack, eval_time: 20m, exp_alerts: [] }
      - { alertname: RumormillFlapping, eval_time: 20m, exp_alerts: [] }

  - name: a partitioned node
    interval: 1m
    input_series:
      - { series: 'rumormill_members{job="rumormill",instance="a",status="alive"}', values: "2x30" }
      - { series: 'rumormill_members{job="rumormill",instance="b",status="alive"}', values: "1x30" }
      - { series: 'rumormill_build_info{job="rumormill",instance="a"}', values: "1x30" }
      - { series: 'rumormill_build_info{job="rumormill",instance="b"}', values: "1x30" }
      - { series: 'rumormill_store_version{job="rumormill",instance="a"}', values: "9x30" }
      - { series: 'rumormill_store_version{job="rumormill",instance="b"}', values: "7x30" }
    alert_rule_test:
      - alertname: RumormillViewsDiffer
        eval_time: 10m
        exp_alerts:
          - exp_labels: { severity: critical, job: rumormill }
            exp_annotations:
              summary: "Nodes disagree about which members are alive"
              description: "The network may be partitioned. Compare `rumormill members` on the nodes that report the most and the fewest members."
      - alertname: RumormillNodeAlone
        eval_time: 10m
        exp_alerts:
          - exp_labels: { severity: critical, job: rumormill, instance: b, status: alive }
            exp_annotations:
              summary: "b has no live peers"
              description: "The node keeps retrying its join addresses. Check that they are correct and that the port is reachable."
      - alertname: RumormillStoresDiffer
        eval_time: 20m
        exp_alerts:
          - exp_labels: { severity: critical, job: rumormill }
            exp_annotations:
              summary: "Replicas have not converged although there are no writes"
              description: "Check whether a node is rate-limited (rumormill_throttled_total), or uses the tree strategy, which has no anti-entropy repair."

  - name: replication stalls while writes continue
    interval: 1m
    input_series:
      - { series: 'rumormill_store_version{job="rumormill",instance="a"}', values: "7+60x10" }
      - { series: 'rumormill_store_version{job="rumormill",instance="b"}', values: "7+1x10" }
      - { series: 'rumormill_replication_stalled_seconds{job="rumormill",instance="a"}', values: "0x10" }
      - { series: 'rumormill_replication_stalled_seconds{job="rumormill",instance="b"}', values: "0x2 60+60x3 0x3" }
    alert_rule_test:
      - { alertname: RumormillReplicationStalled, eval_time: 2m, exp_alerts: [] }
      - alertname: RumormillReplicationStalled
        eval_time: 4m
        exp_alerts:
          - exp_labels: { severity: critical, job: rumormill, instance: b }
            exp_annotations:
              summary: "b does not receive the writes of a peer"
              description: "`rumormill status` names the peer. The path between them may drop large packets, so check its MTU."
      - { alertname: RumormillReplicationStalled, eval_time: 9m, exp_alerts: [] }

  - name: a first sync that stalls
    interval: 1m
    input_series:
      - { series: 'rumormill_sync_state{job="rumormill",instance="a",state="incomplete"}', values: "0x2 1x5 0x5" }
    alert_rule_test:
      - { alertname: RumormillSyncIncomplete, eval_time: 2m, exp_alerts: [] }
      - alertname: RumormillSyncIncomplete
        eval_time: 5m
        exp_alerts:
          - exp_labels: { severity: critical, job: rumormill, instance: a, state: incomplete }
            exp_annotations:
              summary: "a is missing data"
              description: "Its first sync has stalled. Do not restart other nodes. `rumormill status` shows the progress."
      - { alertname: RumormillSyncIncomplete, eval_time: 12m, exp_alerts: [] }

  - name: a store fills up and is then cleaned up
    interval: 1m
    input_series:
      - { series: 'rumormill_store_usage_ratio{job="rumormill",instance="a"}', values: "0.79x9 0.8x9 1x9 0.5x9" }
    alert_rule_test:
      - { alertname: RumormillStoreNearlyFull, eval_time: 9m, exp_alerts: [] }
      - alertname: RumormillStoreNearlyFull
        eval_time: 19m
        exp_alerts:
          - exp_labels: { severity: warning, job: rumormill, instance: a }
            exp_annotations:
              summary: "The store of a is at 80% of its limit"
              description: "`rumormill status` shows the limits. Delete keys, or raise store_bytes_max or store_memory_max on all nodes."
      - { alertname: RumormillStoreFull, eval_time: 19m, exp_alerts: [] }
      - alertname: RumormillStoreFull
        eval_time: 22m
        exp_alerts: &store_full
          - exp_labels: { severity: critical, job: rumormill, instance: a }
            exp_annotations:
              summary: "The store of a is full"
              description: "Writes that would grow the store fail with 507. Delete keys, or raise the limit that `rumormill status` shows on all nodes."
      - { alertname: RumormillStoreNearlyFull, eval_time: 31m, exp_alerts: [] }
      - { alertname: RumormillStoreFull, eval_time: 31m, exp_alerts: [] }

  - name: a store rejects writes but is below its limit at every scrape
    interval: 1m
    input_series:
      - { series: 'rumormill_store_usage_ratio{job="rumormill",instance="a"}', values: "0.99x10" }
      - { series: 'rumormill_store_writes_rejected_total{job="rumormill",instance="a"}', values: "0+5x10" }
    alert_rule_test:
      - { alertname: RumormillStoreFull, eval_time: 10m, exp_alerts: *store_full }

  - name: disk writes fail briefly, then for ten minutes
    interval: 1m
    input_series:
      - { series: 'rumormill_disk_refuses{job="rumormill",instance="a"}', values: "0 1 0 1x9 0x5" }
    alert_rule_test:
      - { alertname: RumormillDiskWritesFailing, eval_time: 1m, exp_alerts: [] }
      - alertname: RumormillDiskWritesFailing
        eval_time: 5m
        exp_alerts:
          - exp_labels: { severity: critical, job: rumormill, instance: a }
            exp_annotations:
              summary: "a cannot write to its data directory"
              description: "Recent changes are only in memory, and writes are rejected. `rumormill status` shows the error. Free disk space or delete keys."
      - { alertname: RumormillDiskWritesFailing, eval_time: 15m, exp_alerts: [] }

  - name: one commit is slow, and then the disk stalls for ten minutes
    interval: 1m
    input_series:
      - { series: 'rumormill_disk_stalled{job="rumormill",instance="a"}', values: "0 1 0 1x9 0x5" }
    alert_rule_test:
      - { alertname: RumormillDiskStalled, eval_time: 1m, exp_alerts: [] }
      - alertname: RumormillDiskStalled
        eval_time: 5m
        exp_alerts:
          - exp_labels: { severity: critical, job: rumormill, instance: a }
            exp_annotations:
              summary: "The disk of a has stalled"
              description: "Commits take more than 5 s, so recent changes are only in memory. Check the disk or the volume."
      - { alertname: RumormillDiskStalled, eval_time: 15m, exp_alerts: [] }

  - name: an old node is held back for ten minutes, which two nodes report
    interval: 1m
    input_series:
      - { series: 'rumormill_held_nodes{job="rumormill",instance="a"}', values: "0 1x9 0x5" }
      - { series: 'rumormill_held_nodes{job="rumormill",instance="c"}', values: "0 1x9 0x5" }
    alert_rule_test:
      - alertname: RumormillNodesHeld
        eval_time: 5m
        exp_alerts:
          - exp_labels: { severity: critical, job: rumormill }
            exp_annotations:
              summary: "Nodes with data from before a restore are held back"
              description: "They serve their old data, and their writes reach no member. `rumormill held` lists them and the choices."
      - { alertname: RumormillNodesHeld, eval_time: 14m, exp_alerts: [] }

  - name: one of two certificates is not renewed
    interval: 1m
    input_series:
      - { series: 'rumormill_certificate_expires_in_seconds{job="rumormill",instance="a"}', values: "86400-60x20" }
      - { series: 'rumormill_certificate_expires_in_seconds{job="rumormill",instance="b"}', values: "7776000-60x20" }
    alert_rule_test:
      - alertname: RumormillCertificateExpires
        eval_time: 15m
        exp_alerts:
          - exp_labels: { severity: warning, job: rumormill, instance: a }
            exp_annotations:
              summary: "The certificate of a expires within two days"
              description: "Browsers and clients with a token will reject the node. Renew the certificate; the node reloads its files automatically."

  - name: a rollout stalls and then fails, with one alert for all nodes
    interval: 1m
    input_series:
      - { series: 'rumormill_rollouts{job="rumormill",instance="a",state="running"}', values: "1x5 0x5" }
      - { series: 'rumormill_rollouts{job="rumormill",instance="a",state="stalled"}', values: "0x2 1x2 0x5" }
      - { series: 'rumormill_rollouts{job="rumormill",instance="b",state="stalled"}', values: "0x2 1x2 0x5" }
      - { series: 'rumormill_rollouts{job="rumormill",instance="a",state="failed"}', values: "0x5 1x2 0x2" }
      - { series: 'rumormill_drifted_machines{job="rumormill",instance="a"}', values: "0x2 3x4 0x3" }
    alert_rule_test:
      - { alertname: RumormillRolloutStalled, eval_time: 2m, exp_alerts: [] }
      - alertname: RumormillRolloutStalled
        eval_time: 4m
        exp_alerts:
          - exp_labels: { severity: warning, job: rumormill }
            exp_annotations:
              summary: "A rollout has stalled"
              description: "`rumormill rollout list` shows its key, and `rumormill rollout status KEY` the participant that has not passed. It reverts at its deadline."
      - { alertname: RumormillRolloutStalled, eval_time: 7m, exp_alerts: [] }
      - { alertname: RumormillRolloutFailed, eval_time: 5m, exp_alerts: [] }
      - alertname: RumormillRolloutFailed
        eval_time: 7m
        exp_alerts:
          - exp_labels: { severity: warning, job: rumormill }
            exp_annotations:
              summary: "A rollout has failed"
              description: "`rumormill rollout list` shows the cause. Check that the service has recovered. If the value was committed despite the failure, roll it back."
      - { alertname: RumormillRolloutFailed, eval_time: 10m, exp_alerts: [] }
      - { alertname: RumormillDrift, eval_time: 4m, exp_alerts: [] }
      - alertname: RumormillDrift
        eval_time: 6m
        exp_alerts:
          - exp_labels: { severity: warning, job: rumormill }
            exp_annotations:
              summary: "Machines do not run the deployed configuration"
              description: "`rumormill deploy status` shows each machine's revision and state. The log of its consumer has the details."
      - { alertname: RumormillDrift, eval_time: 10m, exp_alerts: [] }

  - name: a service fails on leaves, and a leaf loses its hubs without counting as a partition
    interval: 1m
    input_series:
      - { series: 'rumormill_failing_machines{job="rumormill",instance="a"}', values: "0x2 9x4 0x3" }
      - { series: 'rumormill_failing_machines{job="rumormill",instance="b"}', values: "0x2 9x4 0x3" }
      - { series: 'rumormill_leaf_connected{job="rumormill",instance="till"}', values: "1x2 0x8" }
      - { series: 'rumormill_store_version{job="rumormill",instance="a"}', values: "70x10" }
      - { series: 'rumormill_store_version{job="rumormill",instance="till"}', values: "3x10" }
      - { series: 'rumormill_members{job="rumormill",instance="a",status="alive"}', values: "2x10" }
      - { series: 'rumormill_build_info{job="rumormill",instance="a"}', values: "1x10" }
      - { series: 'rumormill_members{job="rumormill",instance="b",status="alive"}', values: "2x10" }
      - { series: 'rumormill_build_info{job="rumormill",instance="b"}', values: "1x10" }
      - { series: 'rumormill_members{job="rumormill",instance="till",status="alive"}', values: "1x10" }
      - { series: 'rumormill_build_info{job="rumormill",instance="till"}', values: "1x10" }
    alert_rule_test:
      - { alertname: RumormillServiceFailing, eval_time: 4m, exp_alerts: [] }
      - alertname: RumormillServiceFailing
        eval_time: 6m
        exp_alerts:
          - exp_labels: { severity: warning, job: rumormill }
            exp_annotations:
              summary: "A service fails on 9 machines"
              description: "`rumormill status` names the service, and the dashboard lists its members and leaves."
      - { alertname: RumormillServiceFailing, eval_time: 10m, exp_alerts: [] }
      - { alertname: RumormillLeafDisconnected, eval_time: 6m, exp_alerts: [] }
      - alertname: RumormillLeafDisconnected
        eval_time: 9m
        exp_alerts:
          - exp_labels: { severity: warning, job: rumormill, instance: till }
            exp_annotations:
              summary: "till is not connected to a hub"
              description: "The leaf serves its local copy, and receives no changes. `rumormill status` on the leaf shows the cause."
      - { alertname: RumormillViewsDiffer, eval_time: 9m, exp_alerts: [] }
      - { alertname: RumormillNodeAlone, eval_time: 9m, exp_alerts: [] }
      - { alertname: RumormillStoresDiffer, eval_time: 10m, exp_alerts: [] }

  - name: a deployment stalls until it is resumed
    interval: 1m
    input_series:
      - { series: 'rumormill_stalled_deployments{job="rumormill",instance="a"}', values: "0 1x7 0x2" }
    alert_rule_test:
      - { alertname: RumormillDeploymentStalled, eval_time: 4m, exp_alerts: [] }
      - alertname: RumormillDeploymentStalled
        eval_time: 7m
        exp_alerts:
          - exp_labels: { severity: warning, job: rumormill }
            exp_annotations:
              summary: "A deployment has stalled"
              description: "The bundle may have harmed its first machines. `rumormill deploy status` names the cause."
      - { alertname: RumormillDeploymentStalled, eval_time: 10m, exp_alerts: [] }

# Alert rules for Rumormill. The thresholds are starting points for the default tuning of one round per second.
# Test the rules with `promtool test rules deploy/prometheus/alerts_test.yml`.

groups:
  - name: rumormill
    rules:
      - alert: RumormillNodeUnreachable
        expr: up{job="rumormill"} == 0
        for: 1m
        labels: { severity: warning }
        annotations:
          summary: "{{ $labels.instance }} is unreachable"
          description: "Prometheus cannot scrape the node. `rumormill members` on another node shows whether its peers can reach it."

      - alert: RumormillMembersDown
        expr: max by (job) (rumormill_members{status="down"}) > 0
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: "{{ $value }} members are down"
          description: "These members failed without leaving. `rumormill members` lists them, and `rumormill forget` removes one that will not return."

      # The rules that compare nodes omit leaves, which have no peers.
      - alert: RumormillViewsDiffer
        expr: max by (job) (rumormill_members{status="alive"}) - min by (job) (rumormill_members{status="alive"} unless on (job, instance) rumormill_leaf_connected) > 0
        for: 2m
        labels: { severity: critical }
        annotations:
          summary: "Nodes disagree about which members are alive"
          description: "The network may be partitioned. Compare `rumormill members` on the nodes that report the most and the fewest members."

      - alert: RumormillNodeAlone
        expr: rumormill_members{status="alive"} <= 1 and on (job) (count by (job) (rumormill_build_info unless on (job, instance) rumormill_leaf_connected) > 1) unless on (job, instance) rumormill_leaf_connected
        for: 2m
        labels: { severity: critical }
        annotations:
          summary: "{{ $labels.instance }} has no live peers"
          description: "The node keeps retrying its join addresses. Check that they are correct and that the port is reachable."

      - alert: RumormillSyncIncomplete
        expr: rumormill_sync_state{state="incomplete"} == 1
        for: 1m
        labels: { severity: critical }
        annotations:
          summary: "{{ $labels.instance }} is missing data"
          description: "Its first sync has stalled. Do not restart other nodes. `rumormill status` shows the progress."

      - alert: RumormillReplicationStalled
        expr: rumormill_replication_stalled_seconds > 0
        labels: { severity: critical }
        annotations:
          summary: "{{ $labels.instance }} does not receive the writes of a peer"
          description: "`rumormill status` names the peer. The path between them may drop large packets, so check its MTU."

      - alert: RumormillStoresDiffer
        expr: >-
          max by (job) (rumormill_store_version unless on (job, instance) rumormill_leaf_connected)
          != min by (job) (rumormill_store_version unless on (job, instance) rumormill_leaf_connected)
          unless on (job) sum by (job) (changes(rumormill_store_version[5m]) unless on (job, instance) rumormill_leaf_connected) > 0
        for: 5m
        labels: { severity: critical }
        annotations:
          summary: "Replicas have not converged although there are no writes"
          description: "Check whether a node is rate-limited (rumormill_throttled_total), or uses the tree strategy, which has no anti-entropy repair."

      - alert: RumormillSpreadIsSlow
        expr: histogram_quantile(0.99, sum by (job, le) (rate(rumormill_propagation_seconds_bucket[5m]))) > 5
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: "The 99th percentile of propagation time exceeds 5 s"
          description: "Clock skew has the same effect. Also check rumormill_throttled_total and rumormill_links_broken_total."

      - alert: RumormillLimiterHoldsBack
        expr: rate(rumormill_throttled_total[5m]) > 1
        for: 10m
        labels: { severity: warning }
        annotations:
          summary: "{{ $labels.instance }} has been rate-limited for ten minutes"
          description: "Updates are delayed, but not lost. Raise the `limiter` setting or reduce the write rate."

      - alert: RumormillNodeIsStarved
        expr: rumormill_local_health > 2
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: "{{ $labels.instance }} has a degraded local health score"
          description: "Its probes time out and its peers suspect it. Check for CPU starvation or network problems."

      - alert: RumormillFlapping
        expr: increase(rumormill_refutations_total[10m]) > 3
        labels: { severity: warning }
        annotations:
          summary: "{{ $labels.instance }} refuted {{ $value | humanize }} suspicions in ten minutes"
          description: "Peers cannot reach the node reliably. Check the network and the machine; a longer probe_ms only hides the symptom."

      - alert: RumormillStoreNearlyFull
        expr: rumormill_store_usage_ratio >= 0.8
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: "The store of {{ $labels.instance }} is at {{ $value | humanizePercentage }} of its limit"
          description: "`rumormill status` shows the limits. Delete keys, or raise store_bytes_max or store_memory_max on all nodes."

      # A store with expiring keys hovers around its limit, so rejected writes count as well.
      - alert: RumormillStoreFull
        expr: rumormill_store_usage_ratio >= 1 or increase(rumormill_store_writes_rejected_total[5m]) > 0
        for: 1m
        labels: { severity: critical }
        annotations:
          summary: "The store of {{ $labels.instance }} is full"
          description: "Writes that would grow the store fail with 507. Delete keys, or raise the limit that `rumormill status` shows on all nodes."

      - alert: RumormillDiskWritesFailing
        expr: rumormill_disk_refuses == 1
        for: 1m
        labels: { severity: critical }
        annotations:
          summary: "{{ $labels.instance }} cannot write to its data directory"
          description: "Recent changes are only in memory, and writes are rejected. `rumormill status` shows the error. Free disk space or delete keys."

      - alert: RumormillDiskStalled
        expr: rumormill_disk_stalled == 1
        for: 1m
        labels: { severity: critical }
        annotations:
          summary: "The disk of {{ $labels.instance }} has stalled"
          description: "Commits take more than 5 s, so recent changes are only in memory. Check the disk or the volume."

      - alert: RumormillNodesHeld
        expr: max by (job) (rumormill_held_nodes) > 0
        for: 1m
        labels: { severity: critical }
        annotations:
          summary: "Nodes with data from before a restore are held back"
          description: "They serve their old data, and their writes reach no member. `rumormill held` lists them and the choices."

      - alert: RumormillCertificateExpires
        expr: rumormill_certificate_expires_in_seconds < 2 * 86400
        for: 10m
        labels: { severity: warning }
        annotations:
          summary: "The certificate of {{ $labels.instance }} expires within two days"
          description: "Browsers and clients with a token will reject the node. Renew the certificate; the node reloads its files automatically."

      - alert: RumormillRolloutStalled
        expr: max by (job) (rumormill_rollouts{state="stalled"}) > 0
        labels: { severity: warning }
        annotations:
          summary: "A rollout has stalled"
          description: "`rumormill rollout list` shows its key, and `rumormill rollout status KEY` the participant that has not passed. It reverts at its deadline."

      - alert: RumormillRolloutFailed
        expr: max by (job) (rumormill_rollouts{state="failed"}) > 0
        labels: { severity: warning }
        annotations:
          summary: "A rollout has failed"
          description: "`rumormill rollout list` shows the cause. Check that the service has recovered. If the value was committed despite the failure, roll it back."

      - alert: RumormillDrift
        expr: max by (job) (rumormill_drifted_machines) > 0
        for: 2m
        labels: { severity: warning }
        annotations:
          summary: "Machines do not run the deployed configuration"
          description: "`rumormill deploy status` shows each machine's revision and state. The log of its consumer has the details."

      - alert: RumormillDeploymentStalled
        expr: max by (job) (rumormill_stalled_deployments) > 0
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: "A deployment has stalled"
          description: "The bundle may have harmed its first machines. `rumormill deploy status` names the cause."

      - alert: RumormillServiceFailing
        expr: max by (job) (rumormill_failing_machines) > 0
        for: 2m
        labels: { severity: warning }
        annotations:
          summary: "A service fails on {{ $value }} machines"
          description: "`rumormill status` names the service, and the dashboard lists its members and leaves."

      - alert: RumormillLeafDisconnected
        expr: rumormill_leaf_connected == 0
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: "{{ $labels.instance }} is not connected to a hub"
          description: "The leaf serves its local copy, and receives no changes. `rumormill status` on the leaf shows the cause."

      - alert: RumormillClockSkew
        expr: abs(rumormill_clock_ahead_seconds) > 5
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: "The clock of {{ $labels.instance }} differs from those of its peers"
          description: "The node may reject valid tokens, and its writes may win or lose conflicts wrongly. Synchronise the clocks."

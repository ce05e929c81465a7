# What an operator should hear of. The thresholds are guesses for the default tuning (a round each second); each rule
# says what to look at. `promtool test rules deploy/prometheus/alerts_test.yml` shows when they fire.

groups:
  - name: rumormill
    rules:
      - alert: RumormillNodeUnreachable
        expr: up{job="rumormill"} == 0
        for: 1m
        labels: { severity: warning }
        annotations:
          summary: "{{ $labels.instance }} does not answer"
          description: "Prometheus cannot scrape it. The other nodes' member lists say whether they can reach it."

      - alert: RumormillMembersDown
        expr: max by (job) (rumormill_members{status="down"}) > 0
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: "{{ $value }} members are down"
          description: "They did not say goodbye. `rumormill members` on any node names them, and `rumormill forget` ends this for one that is gone for good."

      - alert: RumormillViewsDiffer
        expr: max by (job) (rumormill_members{status="alive"}) - min by (job) (rumormill_members{status="alive"}) > 0
        for: 2m
        labels: { severity: critical }
        annotations:
          summary: "Nodes do not agree on who is alive"
          description: "The cluster may be cut in parts. Compare `rumormill members` on the nodes with the most and the fewest."

      - alert: RumormillNodeAlone
        expr: rumormill_members{status="alive"} <= 1 and on (job) (count by (job) (rumormill_build_info) > 1)
        for: 2m
        labels: { severity: critical }
        annotations:
          summary: "{{ $labels.instance }} knows nobody who is alive"
          description: "It keeps trying its join addresses. Are they right, and is the port open?"

      - alert: RumormillSyncIncomplete
        expr: rumormill_sync_state{state="incomplete"} == 1
        for: 1m
        labels: { severity: critical }
        annotations:
          summary: "{{ $labels.instance }} is missing data"
          description: "Its first sync has stalled. Do not restart other nodes. `rumormill status` shows the progress."

      - alert: RumormillStoresDiffer
        expr: max by (job) (rumormill_store_version) != min by (job) (rumormill_store_version) unless on (job) sum by (job) (changes(rumormill_store_version[5m])) > 0
        for: 5m
        labels: { severity: critical }
        annotations:
          summary: "Nodes do not hold the same, though nothing is written"
          description: "Is anybody at its limit (rumormill_throttled_total), or is the strategy one without repair (tree)?"

      - alert: RumormillSpreadIsSlow
        expr: histogram_quantile(0.99, sum by (job, le) (rate(rumormill_propagation_seconds_bucket[5m]))) > 5
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: "1 % of changes take longer than 5 s to arrive"
          description: "Clocks that differ look like this, too. Else look at rumormill_throttled_total and rumormill_links_broken_total."

      - alert: RumormillLimiterHoldsBack
        expr: rate(rumormill_throttled_total[5m]) > 1
        for: 10m
        labels: { severity: warning }
        annotations:
          summary: "{{ $labels.instance }} has been at its limit for ten minutes"
          description: "Nothing is lost, but news waits for tokens. Raise the limiter, or write less often."

      - alert: RumormillNodeIsStarved
        expr: rumormill_local_health > 2
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: "{{ $labels.instance }} holds itself to be slow"
          description: "Probes go unanswered on its side and others suspect it: too little processor time, or a bad network."

      - alert: RumormillFlapping
        expr: increase(rumormill_refutations_total[10m]) > 3
        labels: { severity: warning }
        annotations:
          summary: "{{ $labels.instance }} was suspected {{ $value | humanize }} times in ten minutes, and lives"
          description: "Others reach it badly. A longer probe_ms hides it; the network or the machine is where it comes from."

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
          description: "Recent changes are only in memory, and durable writes fail. `rumormill status` shows the error. Free disk space or delete keys."

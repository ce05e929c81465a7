# Gossip settings from the Rumormill simulator. To use them: rumormill run --config FILE
arity: 2
cycles: true
fanout: 3
forget_ms: 86400000
indirect_probes: 3
interval_ms: 250
jitter_percent: 10
limiter: {"window":{"period_us":10000000,"reserve":5,"tokens":45}}
link_idle_ms: 10000
links_max: 64
local_health_max: 8
mode: "push"
probe_ms: 267
strategy: "random"
suspicion_max_mult: 6
suspicion_mult: 4

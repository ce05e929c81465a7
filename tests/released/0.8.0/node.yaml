name: keeper
tags: {zone: eu-1}
history_bytes_max: 8MiB
history_retention_ms: 23h30m
store_memory_max: 64MB
ack_limit: exempt
crash_detection: fast
services:
  - name: shop
    id: shop-1
    port: 8080
    tags: [version=2]
    labels: [canary]
    check: {command: ["true"], interval_ms: 1s, timeout_ms: 0.5s, failures: 2}
check_networks: [127.0.0.0/8]
durable: true
in_memory: false

# A run of Rumormill's Lab. To repeat it: rumormill sim run rumormill-lab-42.yaml
# Its trace hash: 01756d2fae3eff0f
# To open it in the Lab, drop it on the page, which reads this line: #/lab?v=2&run=n9RXozgAAADwKQICAAAJAAE2AQExAgEyAwQxMDAwBAMyNTYFAzEyOAYBMAcDMTAwCAI0MgALZmlyc3QtcnVtb3IA&acts=rRTB6CUAAADwFgOgwh4AAAVjb2xvcgVncmVlbsCEPRUAkLgxAICJehQCAwPgpxI&t=3000000&view=zones
# Checksum of the scenario: d3397c0d
acts:
  - {"act":{"set":{"key":"color","node":0,"value":"green"}},"at_us":500000}
  - {"act":{"move":{"away_us":810000,"node":0}},"at_us":1000000}
  - {"act":{"zones":{"latency":{"fixed":300000},"sizes":[3,3]}},"at_us":2000000}
ahead: 0
first_round: "random"
limits: {"asked_of":262144,"counters_us":2592000000000,"deletes":256,"deletes_us":86400000000,"elements":10000,"ended_at_once":250,"entry_bytes":8388608,"groups":256,"heard":16384,"looked_at":20000,"named":100,"page_bytes":65536,"questions":32,"told_again":3,"waiting":1024}
name: "lab"
network: {"bandwidth_bytes_per_s":0,"duplicate_ppm":0,"latency":{"fixed":100000},"loss_ppm":0,"reorder_ppm":0}
nodes: 6
seed: 42
start: "known"
tuning: {"arity":2,"cycles":true,"fanout":1,"forget_us":86400000000,"indirect_probes":3,"interval_us":1000000,"jitter_percent":10,"limiter":{"bucket":{"capacity":256,"refill_per_s":128,"reserve":32}},"link_idle_us":10000000,"links_max":64,"local_health_max":8,"mode":"push-pull","probe_us":1000000,"strategy":"hybrid","suspicion_max_mult":6,"suspicion_mult":4}
until_us: 3000000

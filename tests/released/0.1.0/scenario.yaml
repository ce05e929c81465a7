# A run of Rumormill's Lab. To repeat it: rumormill sim run rumormill-lab-11.yaml
# To open it in the Lab, drop it on the page, which reads this line: #/lab?v=2&run=oTMg7VkAAADwSgICAAEJAAE1AQExAgEyAwM1MDAEAzI1NgUDMTI4BgEwBwIyMAgCMTEFA2FzaAViaXJjaAVjZWRhcgNlbG0Db2FrAAEVaHR0cDovLzEyNy4wLjAuMTo3NzAw&acts=LE4tHc0AAADzcBOAtRgAAAVjb2xvcgVncmVlbsDPJAEBBWRyYWZ0BlsxLCAyXeDrJQICBnZpc2l0cwWAiCcTAwR0ZWFtA2FkYeDcKgkEsOoBoPc2BAPAhD0KAv-s4gTgkUMNAASAn0kOAAEB0IYDoKxPBwLgxlsIAoDUYQYDoOFnDAIDBMDubQN6APAngIl6EKCWgAELBOCwjAEFBIC-kgERAgICoMIeCgIBAYACgAEgoMIeAwQGCIDA3e7BAoCt4gRAJgDQEgGQTrDqAaCcAQAAAA&t=3000000
acts:
  - {"act":{"set":{"key":"color","node":0,"value":"green"}},"at_us":400000}
  - {"act":{"put":{"key":"draft","node":1,"value":[1,2]}},"at_us":600000}
  - {"act":{"increment":{"by":-3,"key":"visits","node":2}},"at_us":620000}
  - {"act":{"add":{"key":"team","node":3,"value":"ada"}},"at_us":640000}
  - {"act":{"slow":{"delay_us":30000,"node":4}},"at_us":700000}
  - {"act":{"crash":{"node":3}},"at_us":900000}
  - {"act":{"clock":{"node":2,"skew_us":-5000000}},"at_us":1000000}
  - {"act":{"cut-one-way":{"from":0,"to":4}},"at_us":1100000}
  - {"act":{"delay-link":{"a":0,"b":1,"latency":{"fixed":50000}}},"at_us":1200000}
  - {"act":{"pause":{"node":2}},"at_us":1300000}
  - {"act":{"resume":{"node":2}},"at_us":1500000}
  - {"act":{"restart":{"data":true,"moved":false,"node":3}},"at_us":1600000}
  - {"act":{"partition":{"groups":[[0,1,2],[3,4]]}},"at_us":1700000}
  - {"act":{"delete":{"key":"color","node":0}},"at_us":1800000}
  - {"act":"heal","at_us":2000000}
  - {"act":{"leave":{"node":4}},"at_us":2100000}
  - {"act":{"tune":{"arity":2,"cycles":true,"fanout":2,"forget_us":86400000000,"indirect_probes":3,"interval_us":500000,"jitter_percent":10,"limiter":{"bucket":{"capacity":256,"refill_per_s":128,"reserve":32}},"link_idle_us":10000000,"links_max":64,"local_health_max":8,"mode":"push-pull","probe_us":500000,"strategy":"hybrid","suspicion_max_mult":6,"suspicion_mult":4}},"at_us":2400000}
  - {"act":{"network":{"bandwidth_bytes_per_s":0,"duplicate_ppm":0,"latency":{"uniform":{"max_us":30000,"min_us":10000}},"loss_ppm":20000,"reorder_ppm":0}},"at_us":2400000}
ahead: 0
first_round: "random"
limits: {"asked_of":262144,"counters_us":2592000000000,"deletes":256,"deletes_us":86400000000,"elements":10000,"ended_at_once":250,"entry_bytes":8388608,"groups":256,"heard":16384,"looked_at":20000,"named":100,"page_bytes":65536,"questions":32,"told_again":3,"waiting":1024}
name: "lab"
names:
  - "ash"
  - "birch"
  - "cedar"
  - "elm"
  - "oak"
network: {"bandwidth_bytes_per_s":0,"duplicate_ppm":0,"latency":{"uniform":{"max_us":30000,"min_us":10000}},"loss_ppm":0,"reorder_ppm":0}
nodes: 5
seed: 11
start: "known"
tuning: {"arity":2,"cycles":true,"fanout":1,"forget_us":86400000000,"indirect_probes":3,"interval_us":500000,"jitter_percent":10,"limiter":{"bucket":{"capacity":256,"refill_per_s":128,"reserve":32}},"link_idle_us":10000000,"links_max":64,"local_health_max":8,"mode":"push-pull","probe_us":500000,"strategy":"hybrid","suspicion_max_mult":6,"suspicion_mult":4}
until_us: 3000000

# yaml-language-server: $schema=../docs/workload.schema.json
#
# The Google File System's leases and record appends, under kills, pauses and network faults:
#
#     chaos run workloads/gfs-lease.yaml -n 1000
#
about: a master and three or four chunkservers, under all faults of real machines
target: gfs-lease
nodes: 5
clients: 5
rate: 150/s
duration: 4s
calm: 1500ms    # time for clients to reach a master that was killed last
keys: 3
timeouts: { attempt: 800ms, operation: 2s }

faults:
  - kill: { victims: [one, one, leader, minority, all], every: 900ms, lasts: 300ms }   # the leader is the master
  - pause: { victims: [one, one, leader, minority], every: 700ms, lasts: 600ms }
  - partition: { every: 900ms, lasts: 600ms }
  - links: { delay: 5ms, jitter: 30ms, loss: 2%, duplicate: 5%, reorder: 5%, hold: 60ms, every: 1s, lasts: 600ms }

recovery: 3s
checks: [linearizable, lease-exclusive, lease-fencing, mutation-order, record-append, snapshot, no-crash, recovery, promises]

variants:       # each seed samples one; its keys replace those above, and it samples one value of each list
  - weight: 1
  # Other leases and numbers of replicas, and kills while a version is raised.
  - weight: 3
    options: { lease: [400ms, 250ms], replicas: [3, 2] }
    nodes: [5, 4]
    clients: [5, 10]
    faults:
      - kill: { victims: [one, one, leader, minority, all], every: 900ms, lasts: 300ms }
      - kill: { victims: [one, leader], when: { event: fenced }, every: 500ms, lasts: 20ms }
      - pause: { victims: [one, one, leader, minority], every: 700ms, lasts: 600ms }
      - partition: { every: 900ms, lasts: 600ms }
      - links: { delay: 5ms, jitter: 30ms, loss: 2%, duplicate: 5%, reorder: 5%, hold: 60ms, every: 1s, lasts: 600ms }
      - links: { reorder: 30%, hold: 400ms, every: 1s, lasts: 400ms }
  # Messages outlive quick restarts and leases. Files live long, so that their chunks have many versions.
  - weight: 3
    options: { lease: [400ms, 600ms], replicas: [3, 2] }
    nodes: [5, 4]
    clients: [5, 10]
    keys: [3, 1]
    operations: [{ create: 6, stat: 4, append: 60, read: 30 }, { create: 12, delete: 4, stat: 16, append: 40, read: 30 }]
    faults:
      - links: { reorder: 30%, hold: 300ms, duplicate: 20%, every: 500ms, lasts: 500ms }
      - links: { reorder: 30%, hold: 600ms, loss: 20%, every: 600ms, lasts: 400ms }
      - slow-link: { victims: [one, leader], delay: 100ms, every: 600ms, lasts: 300ms }
      - kill: { victims: [n2, n3, n4], every: 200ms, lasts: 20ms }
      - kill: { victims: [one, one, one, leader], when: { event: fenced }, every: 300ms, lasts: 10ms }
      - partition: { shapes: [one, one-way, halves], every: 600ms, lasts: 300ms }
      - pause: { victims: [one], when: { event: follower }, every: 400ms, lasts: 250ms }   # a chunkserver that has just restarted
    skip_checks: [snapshot]   # these clients take none
  # Fast clients.
  - rate: 400/s
    clients: [12, 20]
    duration: 3s

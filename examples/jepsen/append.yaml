about: transactions of PostgreSQL append to lists
target:
  run: sh postgres.sh -c default_transaction_isolation=serializable
  user: ordinary
  api: txn
  client: /usr/bin/python3 append.py
nodes: 1
clients: 3
rate: 100/s
checks: [serializable, no-crash, recovery]

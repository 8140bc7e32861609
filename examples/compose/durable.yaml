# The fix: Redis fsyncs each write before it responds.
services:
  store:
    command: redis-server --appendonly yes --appendfsync always

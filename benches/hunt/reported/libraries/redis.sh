#!/bin/sh
# The client is under test, so Redis has its files in the shared directory, which power cuts and disk errors spare.
exec redis-server --bind "$CHAOS_IP" --port "$CHAOS_PORT" --protected-mode no --dir "$CHAOS_SHARED" --appendonly yes --appendfsync always

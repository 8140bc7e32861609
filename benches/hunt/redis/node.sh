# Starts Valkey if it is in PATH, or else Redis, with a log that is rewritten often. The arguments are settings.
exec "$(command -v valkey-server || echo redis-server)" --port "$CHAOS_PORT" --dir "$CHAOS_DATA" --protected-mode no \
    --save '' --appendonly yes --appendfsync always --auto-aof-rewrite-min-size 2kb "$@"

# Starts MySQL with its default durability, and a binary log that turns over often.
set -- mysqld --no-defaults --datadir="$CHAOS_DATA/db" --innodb-buffer-pool-size=16M --innodb-redo-log-capacity=8M \
    --innodb-log-buffer-size=1M --innodb-use-native-aio=0 --innodb-log-writer-threads=0 --performance-schema=0 \
    --auto-generate-certs=0 --sha256-password-auto-generate-rsa-keys=0 --caching-sha2-password-auto-generate-rsa-keys=0
own=$CHAOS_SHARED/$CHAOS_ID
if mkdir "$own" 2> /dev/null; then
    printf '%s\n' 'create user root;' 'grant all on *.* to root;' > "$own/first.sql"
    "$@" --initialize-insecure --init-file="$own/first.sql"
fi
rm -f "$own"/socket*
exec "$@" --port="$CHAOS_PORT" --socket="$own/socket" --pid-file="$own/pid" --mysqlx=0 --skip-name-resolve --max-binlog-size=8192

# Starts MariaDB without Galera, with a small log of InnoDB and a binary log that is synced.
set -- --no-defaults --datadir="$CHAOS_DATA/db" --innodb-buffer-pool-size=16M --innodb-log-file-size=4M --innodb-use-native-aio=0
own=$CHAOS_SHARED/$CHAOS_ID
mkdir "$own" 2> /dev/null && mariadb-install-db "$@" --force --skip-test-db > /dev/null && sync
exec mariadbd "$@" --port="$CHAOS_PORT" --socket="$own/socket" --pid-file="$own/pid" --skip-name-resolve --skip-grant-tables \
    --log-bin=binlog --sync-binlog=1 --max-binlog-size=8192

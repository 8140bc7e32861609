# Starts a node of MariaDB with Galera. The arguments are settings.
PATH=$PATH:/usr/sbin
cd "$CHAOS_DATA"
small='--innodb-buffer-pool-size=16M --innodb-log-file-size=4M --innodb-use-native-aio=0'
if mkdir db 2> /dev/null && [ "$CHAOS_ID" = n1 ]; then
    mariadb-install-db --no-defaults --datadir="$PWD/db" --force --skip-test-db $small > /dev/null
    set -- --wsrep-new-cluster "$@"
fi
exec mariadbd --no-defaults --datadir="$PWD/db" --socket="$PWD/socket" --port="$CHAOS_PORT" --skip-name-resolve $small \
    --skip-grant-tables --binlog-format=row --wsrep-on --wsrep-provider=/usr/lib/galera/libgalera_smm.so \
    --wsrep-provider-options=gcache.size=8M --wsrep-cluster-address="gcomm://$CHAOS_IPS" \
    --wsrep-node-name="$CHAOS_ID" --wsrep-node-address="$CHAOS_IP" "$@"

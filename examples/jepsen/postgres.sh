#!/bin/sh
# Starts PostgreSQL with a table of lists.
for programs in /usr/lib/postgresql/*/bin; do PATH=$programs:$PATH; done
cd "$CHAOS_DATA" || exit
if [ ! -e complete ]; then
    rm -rf db
    initdb db --username postgres --auth trust --no-sync --wal-segsize 1
    echo 'host all all all trust' >>db/pg_hba.conf
    echo 'create table lists (key text primary key, items int[])' | postgres --single -D db postgres
    touch complete
fi
rm -f db/postmaster.pid
exec postgres -D db -h "$CHAOS_IP" -p "$CHAOS_PORT" -k '' -c deadlock_timeout=50ms "$@"

#!/bin/sh
# Starts PostgreSQL.
for bin in /usr/lib/postgresql/*/bin; do PATH=$bin:$PATH; done
cd "$CHAOS_DATA" || exit
if [ ! -d db ]; then
    initdb db --username postgres --auth trust --no-sync --wal-segsize 1
    echo 'host all all all trust' >>db/pg_hba.conf
fi
rm -f db/postmaster.pid
exec postgres -D db -h "$CHAOS_IP" -k ''

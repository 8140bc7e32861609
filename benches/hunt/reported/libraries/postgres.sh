#!/bin/sh
# The client is under test, so PostgreSQL has its files in the shared directory, which power cuts and disk errors spare.
cd "$CHAOS_SHARED" || exit
for programs in /usr/lib/postgresql/*/bin; do PATH=$programs:$PATH; done
if [ ! -d db ]; then
    initdb db --username postgres --auth trust --no-locale --encoding UTF8 --no-sync
    echo 'host all all all trust' >> db/pg_hba.conf
    echo 'create table kv (k text primary key, v text)' | postgres --single -D db postgres
fi
rm -f db/postmaster.pid
exec postgres -D db -h "$CHAOS_IP" -p "$CHAOS_PORT" -k ''

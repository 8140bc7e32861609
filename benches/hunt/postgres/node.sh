#!/bin/sh
# Starts PostgreSQL with a page for each row. Only the table's tablespace is on the disk that fails: otherwise an fsync
# of the WAL or of pg_xact usually fails first.
cd "$CHAOS_SHARED" || exit
if [ ! -d db ]; then
    initdb db --username postgres --auth trust --no-locale --nosync
    echo 'host all all all trust' >> db/pg_hba.conf
    mkdir "$CHAOS_DATA/tables"
    postgres --single -D db postgres << END
create tablespace tables location '$CHAOS_DATA/tables'
create table kv (k text primary key, v text, filler char(1000) default '') with (fillfactor = 10) tablespace tables
END
fi
rm -f db/postmaster.pid
exec postgres -D db -h "$CHAOS_IP" -p "$CHAOS_PORT" -k '' -c shared_buffers=2MB -c autovacuum=off

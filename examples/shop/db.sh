# Starts PostgreSQL with a table of carts.
PATH=$PATH:$(ls -d /usr/lib/postgresql/*/bin | tail -n 1)
cd "$CHAOS_DATA"
if [ ! -d db ]; then
    initdb db --username postgres --auth trust --no-sync --wal-segsize 1
    echo 'host all all all trust' >> db/pg_hba.conf
    echo 'create table carts (id text primary key, items text[])' | postgres --single -D db postgres
fi
rm -f db/postmaster.pid
exec postgres -D db -h "$CHAOS_IP" -k ''

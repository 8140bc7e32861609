PATH=$PATH:$(ls -d /usr/lib/postgresql/*/bin | tail -n 1)
cd "$CHAOS_DATA"
if [ ! -d db ]; then
  initdb db --username "${POSTGRES_USER:=postgres}" --auth trust --no-sync
  echo 'host all all all trust' >> db/pg_hba.conf
  printf '%s\n' "${POSTGRES_DB:-$POSTGRES_USER}" | sed 's/"/""/g; s/.*/create database "&"/' | postgres --single -D db postgres
fi
rm -f db/postmaster.pid
exec postgres -D db -h "$CHAOS_IP" -k ''

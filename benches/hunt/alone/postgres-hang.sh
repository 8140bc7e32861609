# PostgreSQL neither restarts nor ends if its recovery from a crash fails. Run this as an ordinary user.
set -e
work=$(mktemp -d) && cd "$work"
trap 'pg_ctl -D data -m immediate stop > /dev/null 2>&1; rm -r "$work"' EXIT
postgres --version
initdb --no-sync --auth trust -D data > /dev/null
pg_ctl -D data -l log -o "-k $work -h ''" start > /dev/null
server=$(head -n 1 data/postmaster.pid)
# For two seconds no recovery can succeed, as on a disk that is full or broken.
chmod 0 data/pg_wal
kill -9 "$(pgrep -P "$server" -f checkpointer)"
sleep 2
chmod 700 data/pg_wal
sleep 10
tail -n 4 log
set +e
if [ -e data/postmaster.pid ]; then pg_isready -h "$work"; else echo "it has ended, so a supervisor can start it again"; fi

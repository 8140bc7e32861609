#!/bin/sh
# Starts the monitor or a data node of pg_auto_failover, as the user postgres and with the programs of Debian's sid.
mount -t tmpfs none /run && mkdir -m 777 /run/postgresql && chown postgres "$CHAOS_DATA" || exit
mount --bind "$(dirname "$(command -v pg_autoctl)")/../usr" /usr || exit
export HOME="$CHAOS_DATA" XDG_RUNTIME_DIR=/run/postgresql PGDATA="$CHAOS_DATA/pg" PATH=/usr/lib/postgresql/18/bin:/usr/bin:/usr/sbin
unset TMPDIR
[ "$1" = postgres ] &&
    set -- "$@" --name "$CHAOS_ID" --pg-hba-lan --monitor "postgres://autoctl_node@$CHAOS_MONITOR_IPS/pg_auto_failover"
if [ -e "$HOME/.config/pg_autoctl$PGDATA/pg_autoctl.cfg" ]; then
    set -- run
else
    set -- create "$@" --hostname "$CHAOS_IP" --pgport 5432 --auth trust --no-ssl --run
fi
# Its unit for systemd has `Restart=always`.
while :; do
    chroot --userspec postgres:postgres / pg_autoctl "$@"
    echo "pg_autoctl exited with $?"
    sleep 0.1
done

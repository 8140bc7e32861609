#!/bin/sh
# Starts Mosquitto with its SQLite plugin.
root=$(dirname "$(command -v mosquitto)")/..
cat > "$TMPDIR/mosquitto.conf" <<END || exit
user root
listener $CHAOS_PORT
allow_anonymous true
connection_messages false
set_tcp_nodelay true
persistence_location $CHAOS_DATA
global_plugin $root/usr/lib/x86_64-linux-gnu/mosquitto/mosquitto_persist_sqlite.so
plugin_opt_sync extra
plugin_opt_flush_period 1
END
exec mosquitto -c "$TMPDIR/mosquitto.conf"

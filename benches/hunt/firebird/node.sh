#!/bin/sh
# Starts Firebird. The first boot creates a user and a database, which has forced writes by default.
set -e
installed=$(dirname "$(command -v firebird)")/../usr/lib/x86_64-linux-gnu/firebird/4.0
export FIREBIRD="$CHAOS_SHARED" FIREBIRD_LOCK="$TMPDIR" FIREBIRD_MSG="$installed"
if [ ! -e "$FIREBIRD/firebird.conf" ]; then
    mkdir "$FIREBIRD/plugins"
    cp "$installed"/plugins/lib[ES]*.so "$FIREBIRD/plugins"
    ln -s /dev/stderr "$FIREBIRD/firebird4.0.log"
    echo "kv = $CHAOS_DATA/kv.fdb" > "$FIREBIRD/databases.conf"
    printf '%s\n' "RemoteBindAddress = $CHAOS_IP" "RemoteServicePort = $CHAOS_PORT" 'WireCrypt = Disabled' > "$FIREBIRD/firebird.conf"
    isql-fb -quiet -bail -user sysdba <<END
create database '$FIREBIRD/security4.fdb';
commit;
create database 'kv';
create user sysdba password 'test';
create table kv (k varchar(40) primary key, v blob sub_type text);
commit;
END
fi
exec firebird

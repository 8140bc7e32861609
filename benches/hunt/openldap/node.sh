#!/bin/sh
# Starts one of the providers of the Administrator's Guide's "N-Way Multi-Provider" setup, with a short retry interval.
root=$(dirname "$(command -v slapd)")/..
{
    cat << END
include $root/etc/ldap/schema/core.schema
modulepath $root/usr/lib/ldap
moduleload back_mdb
moduleload syncprov
serverID $CHAOS_NUMBER
sizelimit unlimited
database mdb
maxsize 268435456
directory $CHAOS_DATA
suffix o=hunt
rootdn cn=admin,o=hunt
rootpw secret
index objectClass,entryCSN,entryUUID,ou eq
END
    for peer in $(echo "$CHAOS_PEERS" | tr , ' '); do
        echo "syncrepl rid=$((rid += 1)) provider=ldap://$peer searchbase=o=hunt type=refreshAndPersist retry=\"1 +\"" \
            "bindmethod=simple binddn=cn=admin,o=hunt credentials=secret network-timeout=1 timeout=1 keepalive=5:3:1"
    done
    printf '%s\n' 'multiprovider on' 'overlay syncprov'
} > "$TMPDIR/slapd.conf"
exec slapd -f "$TMPDIR/slapd.conf" -h "ldap://0.0.0.0:$CHAOS_PORT" -d sync

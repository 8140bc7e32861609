#!/bin/bash
# Replaces a file by WebDAV with `AA` and `BBBBBB` in turn, and counts what concurrent reads return.
set -eu
modules=${MODULES:-/usr/lib/apache2/modules}
work=$(mktemp -d)
cd "$work"
chmod 777 .
for module in mpm_event authz_core dav dav_fs; do
    echo "LoadModule ${module}_module $modules/mod_$module.so"
done > httpd.conf
cat >> httpd.conf <<CONF
ServerName localhost
Listen 127.0.0.1:18080
User nobody
Group nogroup
PidFile pid
ErrorLog log
DocumentRoot $work
DavLockDB $work/lock
<Location />
    Dav On
</Location>
CONF
# It signals its whole process group when it stops.
setsid apache2 -d "$work" -f httpd.conf -DFOREGROUND &
server=$!
trap 'kill "$server"; wait; rm -r "$work"' EXIT
sleep 1

url=http://127.0.0.1:18080/file
printf AA > short
printf BBBBBB > long
curl --silent --upload-file short "$url" > /dev/null
for _ in $(seq 2000); do
    printf 'upload-file = %s\nurl = %s\n' long "$url" short "$url"
done | curl --silent --config - > /dev/null &
writer=$!
curl --silent --write-out '\n' "$url?[1-5000]" | cat -v | sort | uniq -c
wait "$writer"

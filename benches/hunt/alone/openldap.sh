#!/bin/bash
# Two ways in which replicas of OpenLDAP diverge for good.
#
#     benches/hunt/with openldap-sid,ldap-utils-sid bash benches/hunt/alone/openldap.sh context|delete [control]
#
# `context`: a provider is killed after a write. With `control` it gets SIGTERM instead.
# `delete`: a client deletes entries while another adds them. With `control` it waits for each add.
set -eu
root=$(dirname "$(command -v slapd)")/..
work=$(mktemp -d)
trap 'kill $(jobs -p) 2> /dev/null; wait; rm -r "$work"' EXIT
control=${2-}
declare -A pids

url() {
    echo "ldap://127.0.0.1:3890$1"
}

# start SERVER LINE…
start() {
    mkdir -p "$work/$1"
    printf '%s\n' "include $root/etc/ldap/schema/core.schema" "modulepath $root/usr/lib/ldap" 'moduleload back_mdb' \
        'moduleload syncprov' "serverID $1" 'database mdb' "directory $work/$1" 'suffix o=test' 'rootdn cn=admin,o=test' \
        'rootpw secret' 'index objectClass,entryCSN,entryUUID eq' "${@:2}" > "$work/$1.conf"
    slapd -f "$work/$1.conf" -h "$(url "$1")" -d 0 &
    pids[$1]=$!
    sleep 0.5
}

# stop SERVER SIGNAL
stop() {
    kill -s "$2" "${pids[$1]}"
    wait "${pids[$1]}" 2> /dev/null || true
}

syncrepl() {
    echo "syncrepl rid=1 provider=$(url "$1") searchbase=o=test type=refreshAndPersist retry=\"2 +\""
}

start_provider() {
    start "$1" "$(syncrepl $((3 - $1)))" 'multiprovider on' 'overlay syncprov' 'syncprov-checkpoint 100 10'
}

# add SERVER NAME [CLASS]
add() {
    printf 'dn: %s\nobjectClass: %s\n' "$2" "${3-device}" | ldapadd -x -H "$(url "$1")" -D cn=admin,o=test -w secret > /dev/null
}

# Deletes the entries that its input names from server 1, and goes on after errors.
delete() {
    ldapdelete -c -x -H "$(url 1)" -D cn=admin,o=test -w secret 2> /dev/null || true
}

show() {
    echo "$1"
    for server in 1 2; do
        echo "  server $server: $(ldapsearch -x -LLL -H "$(url $server)" -b o=test -s one cn | sed -n 's/^cn: //p' | sort | xargs)"
    done
}

lose_context() {
    start_provider 1
    start_provider 2
    add 1 o=test organization
    sleep 3
    add 2 cn=first,o=test
    sleep 1
    stop 2 TERM
    stop 1 TERM # This stores `contextCSN`, as a checkpoint does.
    start_provider 1
    add 1 cn=second,o=test
    if [ "$control" ]; then stop 1 TERM; else stop 1 KILL; fi
    start_provider 2
    add 2 cn=third,o=test
    start_provider 1
    sleep 3
    add 1 cn=fourth,o=test
    sleep 1
    show 'after both have reconnected'
    stop 1 TERM
    add 2 cn=fifth,o=test
    start_provider 1
    sleep 3
    show 'after a clean restart of server 1'
}

lose_deletes() {
    start 1 'overlay syncprov'
    add 1 o=test organization
    start 2 "$(syncrepl 1)"
    for number in {1..10}; do
        name=cn=e$number,o=test
        if [ "$control" ]; then add 1 "$name"; else (sleep 0.02 && add 1 "$name") & fi
        yes "$name" | head -n 2000 | delete
        [ "$control" ] || wait $!
    done
    sleep 2
    show 'after the deletes'
    stop 2 TERM
    start 2 "$(syncrepl 1)"
    sleep 2
    show 'after a restart of server 2'
}

case ${1-} in
    context) lose_context ;;
    delete) lose_deletes ;;
    *) echo "usage: $0 context|delete [control]" >&2 && exit 2 ;;
esac

#!/bin/bash
# One client of Webdis asks for `a` and leaves while Redis is paused. Prints what the next client gets for `b`.
set -eu
work=$(mktemp -d)
cd "$work"
echo '{"redis_port": 16379, "http_host": "127.0.0.1", "http_port": 17379, "threads": 1, "pool_size": 1, "logfile": "log"}' > webdis.json
redis-server --port 16379 --bind 127.0.0.1 > /dev/null &
redis=$!
sleep 1
redis-cli -p 16379 mset a value-of-a b value-of-b > /dev/null
webdis webdis.json &
webdis=$!
trap 'kill "$redis" "$webdis"; wait; rm -r "$work"' EXIT
sleep 1

ask() {
    exec 3<> /dev/tcp/127.0.0.1/17379
    printf 'GET /GET/%s HTTP/1.1\r\nHost: webdis\r\n\r\n' "$1" >&3
    sleep 0.3
}

kill -STOP "$redis"
ask a
exec 3>&-
sleep 0.3
ask b
kill -CONT "$redis"
timeout 1 cat <&3 | grep -o '{[^}]*}'

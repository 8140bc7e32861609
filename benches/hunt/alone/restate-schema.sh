#!/bin/bash
# Three nodes of Restate are killed and restarted, while a client calls a registered service. Needs `curl`, `ip` and Python.
# Run it in the repository's root.
[ -n "$ISOLATED" ] || ISOLATED=1 exec unshare --map-root-user --net bash "$0"
ip link set lo up && folder=$(mktemp -d) || exit
node benches/hunt/restate/service.js &> /dev/null &
service=$!
trap '{ kill -9 $service "${nodes[@]}"; wait; } 2> /dev/null; rm -r "$folder"' EXIT
start() {
    for n in 1 2 3; do
        cat > "$folder/$n.toml" << END
node-name = "n$n"
base-dir = "$folder"
bind-ip = "127.0.0.$n"
advertised-address = "http://127.0.0.$n:5122"
listen-mode = "tcp"
auto-provision = $([ $n = 1 ] && echo true || echo false)
default-num-partitions = 1
disable-telemetry = true
[metadata-client]
addresses = ["http://127.0.0.1:5122", "http://127.0.0.2:5122", "http://127.0.0.3:5122"]
END
        restate-server --config-file "$folder/$n.toml" &> "$folder/$n.log" &
        nodes[n]=$!
    done
}
request() {
    curl -s --noproxy '*' --max-time 5 "$@"
}
# Calls the service on one node until that succeeds, and prints each distinct response.
call() {
    python3 - "127.0.0.$1" << 'END'
import contextlib, http.client, sys, time
seen = set()
while '200 "stored"' not in seen:
    with contextlib.suppress(OSError):
        node = http.client.HTTPConnection(sys.argv[1], 8080)
        node.request("POST", "/register/key/get", "null", {"Content-Type": "application/json"})
        response = node.getresponse()
        seen.add(f"{response.status} {response.read().decode()}")
    time.sleep(0.001)
print(*seen, sep="\n")
END
}
start
until request -f --json '{"uri": "http://127.0.0.1:9080"}' 127.0.0.1:9070/deployments > /dev/null; do sleep 0.5; done
until request -f --json '"stored"' 127.0.0.1:8080/register/key/put; do sleep 0.5; done
for _ in {1..8}; do
    { kill -9 "${nodes[@]}" && wait "${nodes[@]}"; } 2> /dev/null
    start
    cat <(call 1) <(call 2) <(call 3) >> "$folder/responses"
done
sort "$folder/responses" | uniq -c

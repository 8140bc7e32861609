//! Final reads of transactions, with a client program that knows no other operation. The runs are exact.

use crate::cli_support::{Ended, Home};

/// A read-only transaction sees the commits that are older than the argument, in seconds. It is busy for its first
/// five requests, which makes the client exit.
const SERVER: &str = r#"
import json, os, socket, sys, time
log, busy = [], 5
server = socket.create_server((os.environ["CHAOS_IP"], int(os.environ["CHAOS_PORT"])))
while True:
    with server.accept()[0] as connection:
        request = json.loads(connection.makefile().readline() or "null")
        busy -= 1
        if busy >= 0 or not request:
            continue
        steps, now = request["value"], time.monotonic()
        lag = float(sys.argv[1]) if all(step[0] == "r" for step in steps) else 0
        for step in steps:
            if step[0] == "r":
                seen = [value for at, key, value in log if key == step[1] and at <= now - lag]
                step[2] = seen if request["f"] == "txn" else ([None] + seen)[-1]
            else:
                log.append((now, step[1], step[2]))
        connection.sendall(json.dumps({"id": request["id"], "ok": steps}).encode() + b"\n")
"#;

const CLIENT: &str = r#"while read -r line; do
exec 3<>/dev/tcp/$(echo "$line" | sed 's/.*"address":"\([^:]*\):\([0-9]*\).*/\1\/\2/') || exit
echo "$line" >&3; read -r response <&3 || exit; echo "$response"
done"#;

fn run(api: &str, lag: &str, client: &str, runs: &str) -> Ended {
    let home = Home::with(&format!(
        "target: {{ run: python3 -S server.py {lag}, client: bash client.sh, api: {api} }}
nodes: 1\nclients: 1\nkeys: 2\nrate: 20/s\nduration: 1s\nfaults: []"
    ));
    home.write("server.py", SERVER);
    home.write("client.sh", client);
    home.chaos(&["run", "w.yaml", "--exact", "--no-shrink", "--seed=1", "-j1", "-n", runs])
}

#[test(slow, needs(Kernel, Python))]
fn a_commit_may_appear_late_but_must_appear() {
    for api in ["txn", "rw-txn"] {
        run(api, "60", CLIENT, "1").code(0);
        let lost = run(api, "inf", CLIENT, "1").code(1);
        assert!(lost.out.contains("Lost commit"), "{lost}");
    }
}

#[test(slow, needs(Kernel, Python))]
fn a_client_that_keeps_exiting_ends_the_campaign_with_its_error() {
    let ended = run("txn", "0", "read line; echo no driver >&2", "100").code(2);
    for expected in ["unknown[client-exits]", "no driver", "1 run of 100"] {
        assert!(ended.out.contains(expected), "{ended}");
    }
    assert!(!ended.out.contains("did not serve within"), "{ended}");
}

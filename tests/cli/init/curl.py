"""Compares what `chaos init --curl` sends with what curl sends: curl.py CHAOS SEED.

Generated commands precede a write and a read, so chaos sends each one while it derives its rules, and again as a
step of the workload's `setup`. The only differences allowed are those that INIT.md states.
"""

import json
import os
import random
import re
import shlex
import subprocess
import sys
import threading
from collections import defaultdict
from http.server import BaseHTTPRequestHandler, HTTPServer, ThreadingHTTPServer
from pathlib import Path

COMMANDS = 150
FORM = "application/x-www-form-urlencoded"
OF_TRANSPORT = {"host", "user-agent", "content-length", "connection"}
values = {}


class Recorder(BaseHTTPRequestHandler):
    def do_GET(self):
        body = self.rfile.read(int(self.headers.get("Content-Length", 0)))
        status, response = 200, b""
        if not self.path.startswith("/kv/"):
            self.record(body.decode())
        elif self.command == "PUT":
            values[self.path] = body
        else:
            status, response = (200, values[self.path]) if self.path in values else (404, b"")
        self.send_response(status)
        self.send_header("Content-Length", len(response))
        self.end_headers()
        self.wfile.write(response)

    do_POST = do_PUT = do_PATCH = do_DELETE = do_GET

    def record(self, body):
        headers = {name.lower(): value for name, value in self.headers.items() if name.lower() not in OF_TRANSPORT}
        headers.setdefault("accept", "*/*")
        if headers.get("content-type") == FORM and body.startswith(("{", "[")):
            headers["content-type"] = "application/json"
        # The case of an escape has no meaning.
        target = re.sub("%[0-9a-f]{2}", lambda escape: escape[0].upper(), self.path)
        line = json.dumps([target, self.command, headers, body], sort_keys=True)
        if boundary := self.headers.get_boundary():
            line = line.replace(boundary, "BOUNDARY")
        with open(self.server.journal, "a") as journal:
            journal.write(line + "\n")

    def log_message(self, *_):
        pass


def text(letters="ab1 &=+%;,:/?#@<>'\"\\!*~._-é{}[]"):
    return "a" + "".join(random.choices(letters, k=random.randrange(5))) + "z"


def quoted(word):
    return random.choice(
        [
            shlex.quote(word),
            '"' + re.sub(r'(["\\])', r"\\\1", word) + '"',
            "$'" + re.sub(r"(['\\])", r"\\\1", word).replace("\n", r"\n") + "'",
        ]
    )


def option(names, argument):
    name = random.choice(names.split())
    return name + random.choice([" ", " " if name.startswith("--") else ""]) + quoted(argument)


def some(options, least=1):
    return random.sample(options, random.randint(least, min(3, len(options))))


def body():
    data, document = "-d --data --data-raw --data-binary", json.dumps({"a": text(), "b": [1]})
    encoded = [option("--data-urlencode", name + text()) for name in ["a=", "b[]=", "="]]
    variable = ["-d a=1", '--data-urlencode "p=$PHRASE"']
    fields = [
        option("-F --form", "a=" + text("ab &=+%,'\"\\é")),
        option("-F --form", "b=" + json.dumps(text(), ensure_ascii=False)),
        option("-F --form", f"c={text('ab ')};type=text/plain"),
        option("-F --form", text('a"[] ') + "="),
        '-F "p=$PHRASE"',
    ]
    return random.choice(
        [
            [],
            some([option(data, text()), option(data, "a=" + text()), *encoded]),
            ["-G", *some(encoded)],
            variable + some(["--get"], 0),
            some(fields),
            [option(data + " --json", document)],
            [option("--json", document[:3]), option("--json", document[3:])],
            [option(data, "<a>b</a>"), *some(["-H 'Content-Type: text/xml'"], 0)],
            [option(data, f"{document}\n" * random.randint(2, 3)), "-H 'Content-Type: application/x-ndjson'"],
            [random.choice(["-d @-", "--data-urlencode a@-", "-F 'a=<-'"])],
        ]
    )


def command(number, port):
    path = random.choice(["", "/", "/a%2Fb", "/a/../b", "/./a", "/a/..", "//a", "/é", "/a;b=c,d:e@f"])
    query = random.choice(["", "?a=1&b=%20+", "?a", "?a=/../b", "#a"])
    url = random.choice(["", "http://", "http://ann:a%40b@"]) + f"127.0.0.1:{port}/{number}{path}{query}"
    others = [
        option("-X --request", random.choice(["POST", "PUT", "PATCH", "DELETE"])),
        option("-H --header", "X-Note: " + text()),
        option("-H", random.choice(["Accept: text/csv", "X-Empty;", "X-Removed:", "Authorization: Basic YTpi"])),
        option("-u --user", "ann:" + text()),
        '-H "X-Phrase: $PHRASE"',
        random.choice(["-sS", "-fsSL", "-k", "--path-as-is", "-o /dev/null"]),
    ]
    words = body()
    for word in [quoted(url), *some(others, 0)]:
        words.insert(random.randint(0, len(words)), word)
    echo = f"{random.choice(['echo', 'echo -n'])} {quoted(text())} | "
    return echo + "curl " + random.choice([" ", " \\\n  "]).join(words)


def received(journal):
    requests = defaultdict(list)
    for line in Path(journal).read_text().splitlines():
        requests[int(re.match(r'\["/(\d+)', line)[1])].append(line)
    return requests


def compare(chaos, seed):
    random.seed(seed)
    os.environ.update(PHRASE="a&b=c+d/é", no_proxy="*")
    server = HTTPServer(("127.0.0.1", 0), Recorder)
    server.journal = "curl.jsonl"
    threading.Thread(target=server.serve_forever, daemon=True).start()
    commands = [command(number, server.server_port) for number in range(COMMANDS)]
    subprocess.run(["bash", "-ec", "\n".join(commands)], check=True, capture_output=True)
    # A node can write to a file of the host only if it inherits the descriptor.
    journal = os.open("chaos.jsonl", os.O_WRONLY | os.O_CREAT, 0o644)
    node = shlex.join(["python3", __file__, "serve", f"/dev/fd/{journal}"])
    examples = "\n".join([*commands, "curl -X PUT localhost:8000/kv/a -d b", "curl localhost:8000/kv/a"])
    Path("project").mkdir()
    init = [chaos, "init", "--run", node, "--patience", "2m", "--curl", examples]
    subprocess.run(init, cwd="project", pass_fds=[journal])
    expected, found = received("curl.jsonl"), received("chaos.jsonl")
    wrong = [number for number in range(COMMANDS) if len(found[number]) < 2 or {*found[number]} != {*expected[number]}]
    for number in wrong:
        print(f"\n{commands[number]}\ncurl  {expected[number][0]}", *{*found[number]}, sep="\nchaos ")
    print(f"{len(wrong)} of {COMMANDS} commands differ")
    return bool(wrong)


if sys.argv[1] == "serve":
    recorder = ThreadingHTTPServer((os.environ["CHAOS_IP"], int(os.environ["CHAOS_PORT"])), Recorder)
    recorder.journal = sys.argv[2]
    recorder.serve_forever()
sys.exit(compare(*sys.argv[1:]))

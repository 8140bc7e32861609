"""A client of NATS JetStream. The argument says what its stream is: `bucket` or `queue`. With `create` it makes it."""

import base64
import json
import os
import sys
import time
from contextlib import suppress
from typing import Any

from benches.hunt.client import Elsewhere, Wire, serve

NO_MESSAGE = 10037
WRONG_LAST_SEQUENCE = (10071, 10164)


class Nats(Wire):
    def __init__(self, host: str, port: int) -> None:
        super().__init__(host, port)
        self.inbox, self.requests = f"_INBOX.{os.urandom(8).hex()}", 0
        self.line()
        self.send('CONNECT {"verbose":false,"headers":true,"no_responders":true}', f"SUB {self.inbox}.* 1")

    def create(self) -> None:
        raise NotImplementedError

    def stream(self, **settings: object) -> None:
        self.api("STREAM.CREATE.S", name="S", subjects=["s.*"], num_replicas=3, **settings)["config"]

    def api(self, name: str, /, **body: object) -> Any:
        return json.loads(self.request(f"$JS.API.{name}", json.dumps(body))[0])

    def request(self, subject: str, body: str, header: str = "") -> tuple[str, str]:
        """The body of the answer, and the subject for an answer to it."""
        self.requests += 1
        inbox, head = f"{self.inbox}.{self.requests}", header and f"NATS/1.0\r\n{header}\r\n\r\n"
        self.send(f"HPUB {subject} {inbox} {len(head)} {len(head + body)}", head + body)
        while True:
            kind, *words = self.line().split()
            if kind == "PING":
                self.send("PONG")
            if kind not in ("MSG", "HMSG"):
                continue
            text = self.block(int(words[-1]))
            # Two nodes may both answer a request.
            if words[0] != inbox and not (words[0].startswith("s.") and ".NEXT." in subject):
                continue
            if text.startswith("NATS/1.0 503"):
                raise Elsewhere
            return text[int(words[-2]) if kind == "HMSG" else 0 :], words[2]

    def publish(self, key: str, value: str, after: int | None = None) -> bool:
        header = "" if after is None else f"Nats-Expected-Last-Subject-Sequence: {after}"
        error = json.loads(self.request(f"s.{key}", value, header)[0]).get("error")
        if error and error.get("err_code") not in WRONG_LAST_SEQUENCE:
            raise OSError(error)
        return not error


class Bucket(Nats):
    """Keeps the last message of each subject, as a key/value bucket does."""

    def create(self) -> None:
        self.stream(max_msgs_per_subject=1, discard="new")

    def put(self, key: str, value: str) -> None:
        if not self.publish(key, value):
            raise OSError("refused")

    def get(self, key: str, _: None) -> str | None:
        """Only writes are linearizable. So a read writes the value again, unless it has changed."""
        found = self.api("STREAM.MSG.GET.S", last_by_subj=f"s.{key}")
        if "error" in found and found["error"].get("err_code") != NO_MESSAGE:
            raise OSError(found["error"])
        message = found.get("message", {"seq": 0})
        value = base64.b64decode(message.get("data", "")).decode()
        if not self.publish(key, value, after=message["seq"]):
            raise Elsewhere
        return value or None


class Queue(Nats):
    def create(self) -> None:
        self.stream(retention="workqueue")
        consumer = {"durable_name": "C", "ack_policy": "explicit", "ack_wait": 2 * 10**9}
        self.api("CONSUMER.CREATE.S.C", stream_name="S", config=consumer)["config"]

    def enqueue(self, key: str, value: str) -> None:
        if not self.publish(key, value):
            raise OSError("refused")

    def dequeue(self, key: str, _: None) -> str | None:
        body, self.receipt = self.request("$JS.API.CONSUMER.MSG.NEXT.S.C", '{"batch":1,"expires":100000000}')
        return body or None

    def ack(self, key: str, _: str) -> None:
        self.request(self.receipt, "+ACK")


def create(kind: type[Nats]) -> None:
    while True:
        time.sleep(0.5)
        with suppress(OSError, KeyError, Elsewhere):
            return kind(os.environ["CHAOS_IP"], int(os.environ["CHAOS_PORT"])).create()


if __name__ == "__main__":
    chosen = Queue if "queue" in sys.argv else Bucket
    if "create" in sys.argv:
        create(chosen)
    else:
        serve(chosen)

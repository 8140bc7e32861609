"""A client of beanstalkd, for one queue."""

from benches.hunt.client import Wire, serve


class Queue(Wire):
    def call(self, expected: str, *lines: str) -> list[str]:
        self.send(*lines)
        word, *rest = self.line().split()
        if word not in expected.split():
            raise OSError(word)
        return rest

    def enqueue(self, key: str, value: str) -> None:
        # Jobs that wait keep old files alive, so the server has to compact.
        delay = 2 if int(value) % 8 == 0 else 0
        self.call("INSERTED", f"put 0 {delay} 2 {len(value)}", value)

    def dequeue(self, key: str, _: None) -> str | None:
        job = self.call("RESERVED TIMED_OUT", "reserve-with-timeout 0")
        if not job:
            return None
        self.job = job[0]
        return self.block(int(job[1]))

    def ack(self, key: str, _: str) -> None:
        self.call("DELETED", f"delete {self.job}")


serve(Queue)

"""A client of dqlite-demo. With the argument `marks` it writes before each read, to find the true leader."""

import sys

from benches.hunt.client import Http, serve


class Demo(Http):
    def put(self, key: str, value: str) -> None:
        answer = self.ask("PUT", f"/{key}", value)
        if answer != (200, "done"):
            raise OSError(answer)

    def get(self, key: str, _: None) -> str | None:
        if "marks" in sys.argv:
            self.put("mark", "")
        status, body = self.ask("GET", f"/{key}")
        # All requests of the demo share one variable for errors, so an empty answer may be a failure.
        if status == 200 and body:
            return body
        if "no rows" not in body:
            raise OSError(body)
        return None


serve(Demo)

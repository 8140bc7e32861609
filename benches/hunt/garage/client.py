"""A client of Garage's S3 API. With the argument `set`, each element of a set is an object."""

import hashlib
import hmac
import re
import sys
import time

from benches.hunt.client import Http, serve
from benches.hunt.padding import padded, unpadded

# Smaller objects are kept with the metadata.
LEAST = 4096


class Bucket(Http):
    def call(self, method: str, name: str, body: str = "") -> str | None:
        status, answer = self.ask(method, f"/bucket/{name}", body, *signed(method, f"/bucket/{name}"))
        if status == 404 and "NoSuchKey" in answer:
            return None
        if status != 200:
            raise OSError(answer)
        return answer

    def put(self, key: str, value: str) -> None:
        self.call("PUT", key, padded(value, LEAST))

    def get(self, key: str, _: None) -> str | None:
        return unpadded(self.call("GET", key), LEAST)


class Set(Bucket):
    """Objects of a cluster are not linearizable, but each that was written must stay."""

    def add(self, _: None, element: int) -> None:
        self.put(str(element), str(element))

    def read(self, *_: None) -> list[int]:
        names = re.findall(r"<Key>(\d+)</Key>", self.call("GET", "") or "")
        return [int(name) for name in names if self.get(name, None) == name]


def signed(method: str, path: str) -> list[str]:
    """The headers of Signature Version 4, for the key of node.sh."""
    now = time.strftime("%Y%m%dT%H%M%SZ", time.gmtime())
    scope, names = f"{now[:8]}/here/s3/aws4_request", "host;x-amz-content-sha256;x-amz-date"
    headers = ["x-amz-content-sha256:UNSIGNED-PAYLOAD", f"x-amz-date:{now}"]
    request = "\n".join([method, path, "", "host:localhost", *headers, "", names, "UNSIGNED-PAYLOAD"])
    text = "\n".join(["AWS4-HMAC-SHA256", now, scope, hashlib.sha256(request.encode()).hexdigest()])
    key = b"AWS4" + b"0" * 64
    for part in (*scope.split("/"), text):
        key = hmac.digest(key, part.encode(), "sha256")
    credential = f"Credential=GK{'0' * 24}/{scope}, SignedHeaders={names}, Signature={key.hex()}"
    return [*headers, f"Authorization: AWS4-HMAC-SHA256 {credential}"]


serve(Set if "set" in sys.argv else Bucket)

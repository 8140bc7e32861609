"""A client program for `api: lock` that calls the lock of redis-py."""

import json
import sys

import redis

LEASE = 1


def execute(address: str, operation: str, key: str, owner: str) -> object:
    host, port = address.split(":")
    with redis.Redis(host, int(port), socket_timeout=0.25) as server:
        lock = server.lock(key, timeout=LEASE)
        if operation == "holder":
            return lock.locked()
        if operation == "acquire":
            return lock.acquire(blocking=False, token=owner)
        lock.local.token = owner
        return lock.reacquire() if operation == "renew" else lock.release()


for line in sys.stdin:
    request = json.loads(line)
    try:
        result = {"ok": execute(request["address"], request["f"], request["key"], request["value"])}
    except redis.exceptions.LockNotOwnedError as error:
        result = {"fail": str(error)}
    except redis.RedisError as error:
        result = {"info": str(error)}
    print(json.dumps({"id": request["id"], **result}), flush=True)

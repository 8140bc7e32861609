"""A gRPC client of etcd. `watch` returns the last version of its previous result, and those delivered since."""

import json
import sys
from functools import cache, partial
from threading import Thread
from typing import Any

import grpc
from etcd3 import etcdrpc as rpc

channel = cache(partial(grpc.insecure_channel, options=[("grpc.use_local_subchannel_pool", 1)]))
events: list[Any] = []
watcher, reported = Thread(), 0


def follow(address: str, key: bytes) -> None:
    create = rpc.WatchCreateRequest(key=key, start_revision=events[-1].mod_revision + 1 if events else 1)
    for response in rpc.WatchStub(channel(address)).Watch(iter([rpc.WatchRequest(create_request=create)])):
        events.extend(event.kv for event in response.events)


for request in map(json.loads, sys.stdin):
    store, key = rpc.KVStub(channel(request["address"])), request["key"].encode()
    response: dict[str, object] = {"ok": None}
    try:
        if request["f"] == "put":
            store.Put(rpc.PutRequest(key=key, value=request["value"].encode()), timeout=1)
        elif request["f"] == "get":
            for found in store.Range(rpc.RangeRequest(key=key), timeout=1).kvs:
                response = {"ok": found.value.decode()}
        else:
            if not watcher.is_alive():
                watcher = Thread(target=follow, args=(request["address"], key), daemon=True)
                watcher.start()
            versions = [event.version for event in events[reported:]]
            response, reported = {"ok": versions}, reported + max(len(versions) - 1, 0)
    except grpc.RpcError as error:
        response = {"info": error.details()}
        channel.cache_clear()  # Or gRPC would back off for seconds.
    print(json.dumps({"id": request["id"], **response}), flush=True)

"""An interactive gRPC client of etcd: `get KEY` or `put KEY VALUE`."""

import sys

import grpc
from etcd3 import etcdrpc as rpc

store = rpc.KVStub(grpc.insecure_channel(sys.argv[1]))
while True:
    verb, key, *value = input("etcd> ").encode().split()
    try:
        if verb == b"put":
            store.Put(rpc.PutRequest(key=key, value=value[0]), timeout=1)
            print("OK")
        else:
            found = store.Range(rpc.RangeRequest(key=key, serializable=False), timeout=1).kvs
            print(found[0].value.decode() if found else "no such key")
    except grpc.RpcError as error:
        print("error:", error.details())

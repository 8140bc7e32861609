"""A client of MongoDB. Its argument has the concerns, as a connection string has them."""

import os
import sys
from typing import Any

import pymongo
from requests_of_chaos import serve


def initiate() -> None:
    hosts = [f"{ip}:{os.environ['CHAOS_PORT']}" for ip in os.environ["CHAOS_IPS"].split(",")]
    nodes = [pymongo.MongoClient(host, directConnection=True).admin for host in hosts]
    for node in nodes:
        node.command("ping")
    members = [{"_id": number, "host": host} for number, host in enumerate(hosts)]
    settings = {"electionTimeoutMillis": 1000, "heartbeatIntervalMillis": 200, "catchUpTimeoutMillis": 500}
    nodes[0].command("replSetInitiate", {"_id": "chaos", "members": members, "settings": settings})


def connect(host: str, port: int) -> Any:
    options = "directConnection=true&retryWrites=false&socketTimeoutMS=1000&serverSelectionTimeoutMS=300"
    client = pymongo.MongoClient(f"mongodb://{host}:{port}/?{options}&{sys.argv[1]}")
    if not client.is_primary:
        client.close()
        raise ConnectionError("not the primary")
    return client.chaos.kv


def execute(kv: Any, f: str, key: str, value: str) -> Any:
    if f == "put":
        kv.replace_one({"_id": key}, {"v": value}, upsert=True)
        return None
    return (kv.find_one({"_id": key}) or {}).get("v")


if sys.argv[1] == "initiate":
    initiate()
else:
    serve(connect, execute)

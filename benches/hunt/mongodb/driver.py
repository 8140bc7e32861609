"""A counter in MongoDB. The driver finds the primary and repeats writes, each of which must count once."""

import os

import pymongo

from benches.hunt.client import serve

OPTIONS = "replicaSet=chaos&w=majority&readConcernLevel=linearizable&socketTimeoutMS=800&heartbeatFrequencyMS=500"
HOSTS = ",".join(f"{ip}:{os.environ['CHAOS_PORT']}" for ip in os.environ["CHAOS_IPS"].split(","))
counters = pymongo.MongoClient(f"mongodb://{HOSTS}/?{OPTIONS}&serverSelectionTimeoutMS=3000").chaos.counters


class Counter:
    def add(self, key: str, _: object) -> None:
        counters.update_one({"_id": key}, {"$inc": {"count": 1}}, upsert=True)

    def read(self, key: str, _: None) -> int:
        return int((counters.find_one({"_id": key}) or {}).get("count", 0))


serve(lambda host, port: Counter())

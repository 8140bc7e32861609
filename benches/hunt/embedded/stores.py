"""Databases that live inside a program, each set to sync its commits and to tidy its files often."""

import json
import os
import socket
import subprocess
from collections.abc import Callable
from contextlib import suppress
from importlib import import_module
from pathlib import Path
from random import random
from typing import Any, Protocol


class Store(Protocol):
    def get(self, key: str) -> str | None: ...
    def put(self, key: str, value: str) -> None: ...


class Sql:
    def __init__(self, connection: Any, *settings: str, tidy: str) -> None:
        self.connection, self.tidy, self.has_failed = connection, tidy, False
        for statement in (*settings, "create table if not exists kv (k text primary key, v text)"):
            self.rows(statement)

    def rows(self, statement: str, *values: str) -> Any:
        return self.connection.execute(statement, values).fetchall()

    def get(self, key: str) -> str | None:
        return next((row[0] for row in self.rows("select v from kv where k = ?", key)), None)

    def put(self, key: str, value: str) -> None:
        # What a failed write leaves behind is the hardest to tidy.
        if random() < (0.5 if self.has_failed else 0.07):
            self.rows(self.tidy)
        self.has_failed = True
        self.write(key, value)
        self.has_failed = False

    def write(self, key: str, value: str) -> None:
        self.rows("insert into kv values (?, ?) on conflict (k) do update set v = excluded.v", key, value)


class Rows(Sql):
    """A value is many rows with an index, so that half a transaction shows."""

    def __init__(self, connection: Any, *settings: str, tidy: str) -> None:
        table = "create table if not exists parts (k text, place integer, part text)"
        super().__init__(connection, *settings, table, "create index if not exists keys on parts (k)", tidy=tidy)

    def get(self, key: str) -> str | None:
        return "".join(row[0] for row in self.rows("select part from parts where k = ? order by place", key)) or None

    def write(self, key: str, value: str) -> None:
        try:
            self.rows("begin")
            self.rows("delete from parts where k = ?", key)
            for place in range(0, len(value), 1500):
                self.rows(f"insert into parts values (?, {place}, ?)", key, value[place : place + 1500])
            self.rows("commit")
        except Exception:
            with suppress(Exception):
                self.rows("rollback")
            raise


class Litestream(Sql):
    """A write counts when Litestream says that its replica has it. litestream.sh starts Litestream."""

    def __init__(self) -> None:
        connection = import_module("sqlite3").connect("db", isolation_level=None)
        settings = "pragma journal_mode = wal", "pragma synchronous = full", "pragma wal_autocheckpoint = 20"
        super().__init__(connection, *settings, "create table if not exists log (k)", tidy="pragma wal_checkpoint")

    def write(self, key: str, value: str) -> None:
        super().write(key, value)
        # A second commit may start the log anew before Litestream has read the first.
        self.rows("insert into log values (?)", key)
        body = json.dumps({"path": os.path.abspath("db"), "wait": True})
        with socket.socket(socket.AF_UNIX) as control:
            control.connect(os.path.expandvars("$CHAOS_SHARED/control"))
            control.sendall(f"POST /sync HTTP/1.0\r\nContent-Length: {len(body)}\r\n\r\n{body}".encode())
            head, _, answer = control.makefile().read().partition("\n\n")
        if not head.startswith("HTTP/1.0 200"):
            raise OSError(answer)


class Ladybug:
    def __init__(self) -> None:
        ladybug = import_module("ladybug")
        sizes = {"buffer_pool_size": 64 << 20, "max_db_size": 1 << 28, "checkpoint_threshold": 32 << 10}
        # Otherwise it does not open even if only the end of its log is torn.
        database = ladybug.Database("db", max_num_threads=1, throw_on_wal_replay_failure=False, **sizes)
        self.execute = ladybug.Connection(database).execute
        self.execute("create node table if not exists kv (k string primary key, v string)")

    def get(self, key: str) -> str | None:
        return next((row[0] for row in self.execute("match (n:kv {k: $k}) return n.v", {"k": key})), None)

    def put(self, key: str, value: str) -> None:
        self.execute("merge (n:kv {k: $k}) set n.v = $v", {"k": key, "v": value})


class Leveldb:
    def __init__(self) -> None:
        self.leveldb = import_module("plyvel").DB("db", create_if_missing=True, write_buffer_size=64 << 10)

    def get(self, key: str) -> str | None:
        return self.leveldb.get(key.encode(), b"").decode() or None

    def put(self, key: str, value: str) -> None:
        self.leveldb.put(key.encode(), value.encode(), sync=True)


class Git:
    """A key is a tag of a blob."""

    def __init__(self) -> None:
        if not os.path.exists("db"):
            self.git("init", "--quiet", "--bare", "--template=", "--ref-format=reftable")
            os.sync()
        # As Git tells its users to do after a crash.
        for lock in Path("db").rglob("*.lock"):
            lock.unlink()

    def git(self, *words: str, text: str = "") -> str:
        command = ["git", "--git-dir=db", "-c", "core.fsync=all", *words]
        return subprocess.run(command, input=text, stdout=subprocess.PIPE, text=True, check=True).stdout

    def get(self, key: str) -> str | None:
        return self.git("for-each-ref", "--format=%(raw)", f"refs/tags/{key}").strip() or None

    def put(self, key: str, value: str) -> None:
        self.git("update-ref", f"refs/tags/{key}", self.git("hash-object", "-w", "--stdin", text=value).strip())


class Surreal:
    def __init__(self) -> None:
        self.surreal = import_module("surrealdb").Surreal("surrealkv://db")
        self.surreal.connect()
        self.surreal.use("chaos", "chaos")

    def get(self, key: str) -> str | None:
        return next((row["v"] for row in self.surreal.query(f"select v from kv:{key}")), None)

    def put(self, key: str, value: str) -> None:
        self.surreal.query(f"upsert kv:{key} set v = $v", {"v": value})[0]["v"]


class Tantivy:
    def __init__(self) -> None:
        self.tantivy = import_module("tantivy")
        fields = self.tantivy.SchemaBuilder().add_text_field("k", tokenizer_name="raw").add_bytes_field("v", stored=True)
        self.index = self.tantivy.Index(fields.build(), path=".")
        self.index.config_reader(reload_policy="manual")
        self.writer = self.index.writer(15_000_000, 1)

    def get(self, key: str) -> str | None:
        self.index.reload()
        searcher = self.index.searcher()
        hits = searcher.search(self.tantivy.Query.term_query(self.index.schema, "k", key)).hits
        return "".join(bytes(searcher.doc(address)["v"][0]).decode() for _, address in hits) or None

    def put(self, key: str, value: str) -> None:
        try:
            self.writer.delete_documents_by_term("k", key)
            self.writer.add_document(self.tantivy.Document(k=key, v=value.encode()))
            self.writer.commit()
        except Exception:
            self.writer.rollback()
            raise


class Xapian:
    def __init__(self) -> None:
        self.xapian = import_module("xapian")
        self.index = self.xapian.WritableDatabase("db", self.xapian.DB_CREATE_OR_OPEN)

    def get(self, key: str) -> str | None:
        return "".join(self.index.get_document(it.docid).get_data().decode() for it in self.index.postlist(key)) or None

    def put(self, key: str, value: str) -> None:
        document = self.xapian.Document()
        document.add_boolean_term(key)
        document.set_data(value)
        self.index.replace_document(key, document)
        self.index.commit()


class Zodb:
    def __init__(self) -> None:
        self.zodb, self.writes = import_module("ZODB").DB("db"), 0

    def get(self, key: str) -> str | None:
        with self.zodb.transaction() as connection:
            return "".join(connection.root().get(key, [])) or None

    def put(self, key: str, value: str) -> None:
        with self.zodb.transaction() as connection:
            connection.root().setdefault(key, import_module("persistent.list").PersistentList())[:] = [value]
        self.writes += 1
        if self.writes % 5 == 0:
            self.zodb.pack()


class Lmdb:
    def __init__(self) -> None:
        self.lmdb = import_module("lmdb").open("db")

    def get(self, key: str) -> str | None:
        with self.lmdb.begin() as transaction:
            return transaction.get(key.encode(), b"").decode() or None

    def put(self, key: str, value: str) -> None:
        with self.lmdb.begin(write=True) as transaction:
            transaction.put(key.encode(), value.encode())


def sqlite() -> Store:
    settings = "pragma auto_vacuum = full", "pragma journal_mode = wal", "pragma synchronous = full"
    return Rows(import_module("apsw").Connection("db"), *settings, tidy="pragma wal_checkpoint(truncate)")


def turso(store: type[Sql], journal: str) -> Store:
    connection = import_module("turso").connect("db", isolation_level=None)
    return store(connection, f"pragma journal_mode = {journal}", "pragma synchronous = full", tidy="pragma wal_checkpoint(truncate)")


def rocksdb() -> Any:
    rocks = import_module("rocksdict")
    options, writes = rocks.Options(), rocks.WriteOptions()
    options.set_write_buffer_size(64 << 10)
    writes.sync = True
    store = rocks.Rdict("db", options)
    store.set_write_options(writes)
    return store


STORES: dict[str, Callable[[], Store]] = {
    "duckdb": lambda: Sql(import_module("duckdb").connect("db"), tidy="checkpoint"),
    "duckdb-log": lambda: Sql(import_module("duckdb").connect("db"), tidy="select 1"),
    "duckdb-rows": lambda: Rows(import_module("duckdb").connect("db"), tidy="checkpoint"),
    "git": Git,
    "ladybug": Ladybug,
    "leveldb": Leveldb,
    "litestream": Litestream,
    "lmdb": Lmdb,
    "rocksdb": rocksdb,
    "rocksdb-c": lambda: import_module("benches.hunt.embedded.rocksdb").Rocksdb(),
    "sqlite": sqlite,
    "surrealdb": Surreal,
    "tantivy": Tantivy,
    "turso": lambda: turso(Sql, "wal"),
    "turso-mvcc": lambda: turso(Rows, "mvcc"),
    "turso-rows": lambda: turso(Rows, "wal"),
    "xapian": Xapian,
    "zodb": Zodb,
}

"""A client of MariaDB."""

from typing import Any

import pymysql
from requests_of_chaos import serve


def connect(host: str, port: int) -> Any:
    cursor = pymysql.connect(host=host, port=port, user="root", autocommit=True, read_timeout=1).cursor()
    if not cursor.execute("select 1 from information_schema.tables where table_name = 'kv'"):
        cursor.execute("create database if not exists chaos")
        cursor.execute("create table if not exists chaos.kv (k varchar(9) primary key, v text)")
    cursor.execute("use chaos")
    return cursor


def execute(cursor: Any, f: str, key: str, value: str) -> Any:
    if f == "put":
        cursor.execute("insert into kv values (%s, %s) on duplicate key update v = values(v)", (key, value))
        return None
    return cursor.fetchone()[0] if cursor.execute("select v from kv where k = %s", (key,)) else None


serve(connect, execute)

"""A client of MariaDB."""

from typing import Any

import pymysql
from requests_of_chaos import serve


def connect(host: str, port: int) -> Any:
    login = {"user": "chaos", "password": "chaos", "database": "chaos"}
    return pymysql.connect(host=host, port=port, autocommit=True, read_timeout=1, **login).cursor()


def execute(cursor: Any, f: str, key: str, value: str) -> Any:
    if f == "put":
        cursor.execute("insert into kv values (%s, %s) on duplicate key update v = values(v)", (key, value))
        return None
    return cursor.fetchone()[0] if cursor.execute("select v from kv where k = %s", (key,)) else None


serve(connect, execute)

"""A client of Firebird, with a snapshot transaction for each operation.

The driver's default, READ COMMITTED, fails without any fault: see docs/findings/firebird-blob.md.
"""

import firebirdsql

from benches.hunt.client import Failed, serve


class Table:
    def __init__(self, host: str, port: int) -> None:
        self.connection = firebirdsql.connect(
            host=host, port=port, database="kv", user="sysdba", password="test", wire_crypt=False, timeout=2
        )
        self.connection.set_isolation_level(firebirdsql.ISOLATION_LEVEL_SNAPSHOT)

    def get(self, key: str, _: None) -> str | None:
        cursor = self.connection.cursor()
        cursor.execute("select v from kv where k = ?", (key,))
        rows = cursor.fetchall()
        cursor.close()
        self.connection.commit()
        return str(rows[0][0]) if rows else None

    def put(self, key: str, value: str) -> None:
        cursor = self.connection.cursor()
        try:
            cursor.execute("update or insert into kv values (?, ?)", (key, value))
        except firebirdsql.DatabaseError as error:
            self.connection.rollback()
            raise Failed(str(error)) from error
        cursor.close()
        self.connection.commit()


serve(Table)

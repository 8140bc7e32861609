"""RocksDB through its C API, for versions that no package of PyPI contains."""

import os
import time
from ctypes import CDLL, byref, c_char_p, c_size_t, c_void_p, string_at
from glob import glob

# Each opening replays all logs, so without a limit the cost of a run is quadratic in its writes.
MOST_LOGS = 20


class Rocksdb:
    """It reopens the database after each write and keeps many logs, which makes a fault during their replay likely."""

    def __init__(self) -> None:
        # The first directory of PATH is that of benches/hunt/with.
        self.library = CDLL(f"{os.get_exec_path()[0]}/../lib/librocksdb.so")
        self.options, self.reads, self.writes = (self.call(f"{kind}options_create") for kind in ("", "read", "write"))
        settings = b"create_if_missing=true;avoid_flush_during_recovery=true;max_file_opening_threads=1"
        self.checked("get_options_from_string", self.call("options_create"), settings, self.options)
        self.call("writeoptions_set_sync", self.writes, 1)
        self.open()

    def call(self, name: str, *arguments: object) -> c_void_p:
        function = self.library[f"rocksdb_{name}"]
        function.restype = c_void_p
        return c_void_p(function(*arguments))

    def checked(self, name: str, *arguments: object) -> c_void_p:
        error = c_char_p()
        result = self.call(name, *arguments, byref(error))
        if error.value:
            raise OSError(error.value.decode(errors="replace"))
        return result

    def open(self) -> None:
        while True:
            try:
                self.database = self.checked("open", self.options, b"db")
                return
            except OSError as error:
                print("open:", error, flush=True)
                time.sleep(0.01)

    def get(self, key: str) -> str | None:
        size = c_size_t()
        value = self.checked("get", self.database, self.reads, key.encode(), c_size_t(len(key)), byref(size))
        return string_at(value, size.value).decode() if value else None

    def put(self, key: str, value: str) -> None:
        try:
            self.checked("put", self.database, self.writes, key.encode(), c_size_t(len(key)), value.encode(), c_size_t(len(value)))
            if len(glob("db/*.log")) > MOST_LOGS:
                self.checked("flush", self.database, self.call("flushoptions_create"))
        finally:
            self.call("close", self.database)
            self.open()

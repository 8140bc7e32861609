#!/bin/sh
# Xapian with default settings. One read fails with EIO, by a preloaded library. Needs a C compiler.
#
#     continue    the program goes on with the same WritableDatabase
#     reopen      it closes the database after the error, and opens it again
#     none        nothing fails
work=$(mktemp -d) && trap 'rm -r "$work"' EXIT && cd "$work" || exit
cc -shared -fPIC -x c -o fail.so - << 'END' || exit
#include <errno.h>
#include <sys/syscall.h>
#include <unistd.h>
int countdown;
ssize_t pread(int file, void *buffer, size_t size, off_t offset) {
    if (countdown > 0 && --countdown == 0) return errno = EIO, -1;
    return syscall(SYS_pread64, file, buffer, size, offset);
}
END
LD_PRELOAD=./fail.so timeout 10 python3 -u - "$1" << 'END'
import ctypes, sys, xapian
print("Xapian", xapian.version_string())
def put(number):
    document = xapian.Document()
    document.set_data(f"{number:04}" * 2000)
    database.replace_document(number % 6 + 1, document)
    database.commit()
database = xapian.WritableDatabase("db")
for number in range(12):
    put(number)
database.close()
database = xapian.WritableDatabase("db")
if sys.argv[1] != "none":
    ctypes.c_int.in_dll(ctypes.CDLL("./fail.so"), "countdown").value = 2
for number in range(12, 24):
    try:
        put(number)
    except xapian.Error as error:
        print(f"commit {number}:", error)
        if sys.argv[1] == "reopen":
            database.close()
            database = xapian.WritableDatabase("db")
database.close()
print("closed")
END
timeout 10 python3 -c 'import xapian; print(xapian.Database.check("db"), "errors")' 2>&1 | tail -n 1

"""The C library calls back on a thread of its own."""

import ctypes


@ctypes.CFUNCTYPE(ctypes.c_void_p, ctypes.c_void_p)
def delivered(_: object) -> None:
    done.append(1)


done: list[int] = []
thread, libc = ctypes.c_ulong(), ctypes.CDLL(None)
libc.pthread_create(ctypes.byref(thread), None, delivered, None)
libc.pthread_join(thread, None)
assert done  # runs

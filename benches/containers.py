#!/usr/bin/env python3
"""Measures the CPU time that a cached container adds to a boot, in real time and in exact runs.

    benches/containers.py target/release/chaos

Each invocation boots BusyBox's httpd once for each node, as a command or from an image, and does almost nothing else. The two
alternate. The time includes all processes, and the lookup of the image in the cache. It needs Debian's busybox-static.
"""

import argparse
import hashlib
import io
import json
import os
import subprocess
import tarfile
import tempfile
from pathlib import Path
from statistics import median

BUSYBOX = Path("/bin/busybox")
SERVE = "cd $CHAOS_DATA; echo 1 > k; exec /bin/busybox httpd -f -p 8000"


def archive(files: dict[str, bytes]) -> bytes:
    with io.BytesIO() as whole:
        with tarfile.open(fileobj=whole, mode="w") as tar:
            for name, content in files.items():
                entry = tarfile.TarInfo(name)
                entry.size, entry.mode = len(content), 0o755
                tar.addfile(entry, io.BytesIO(content))
        return whole.getvalue()


def image() -> bytes:
    layer = archive({"bin/busybox": BUSYBOX.read_bytes(), "bin/sh": BUSYBOX.read_bytes()})
    layers = {"type": "layers", "diff_ids": [f"sha256:{hashlib.sha256(layer).hexdigest()}"]}
    config = {"os": "linux", "architecture": "amd64", "config": {"ExposedPorts": {"8000/tcp": {}}}, "rootfs": layers}
    manifest = [{"Config": "config.json", "RepoTags": ["box:latest"], "Layers": ["layer.tar"]}]
    return archive({"layer.tar": layer, "config.json": json.dumps(config).encode(), "manifest.json": json.dumps(manifest).encode()})


def seconds(chaos: Path, folder: Path, target: dict[str, str], nodes: int, flags: list[str]) -> float:
    client = {"api": "counter", "port": 8000, "client": {"http": {"read": "GET /k", "add": "POST /k"}}}
    keys = {"nodes": nodes, "clients": 1, "operations": {"read": 1}, "rate": "10/s", "duration": "100ms", "faults": [], "checks": ["no-crash"]}
    (folder / "w.yaml").write_text(json.dumps({"target": {"run": SERVE, **client, **target}, **keys}))
    before = os.times()
    done = subprocess.run([chaos, "run", "w.yaml", "--seed", "1", "--images", "box.tar", *flags], cwd=folder, capture_output=True, text=True)
    after = os.times()
    if done.returncode:
        raise SystemExit(done.stdout + done.stderr)
    return after.children_user + after.children_system - before.children_user - before.children_system


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("chaos", type=lambda path: Path(path).resolve())
    parser.add_argument("--repeat", type=int, default=7)
    options = parser.parse_args()
    print("| world | nodes | commands | containers | added for each |\n| --- | --- | --- | --- | --- |")
    with tempfile.TemporaryDirectory() as name:
        folder = Path(name)
        (folder / "box.tar").write_bytes(image())
        for world, flags in [("real time", []), ("exact", ["--exact"])]:
            for nodes in (1, 5):
                rounds = [[seconds(options.chaos, folder, it, nodes, flags) for it in ({}, {"image": "box"})] for _ in range(options.repeat + 1)]
                # The first round fills the cache.
                plain, contained = (median(times) for times in zip(*rounds[1:], strict=True))
                print(f"| {world} | {nodes} | {plain:.2f} s | {contained:.2f} s | {(contained - plain) / nodes:.2f} s |", flush=True)


if __name__ == "__main__":
    main()

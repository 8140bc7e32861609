"""Compares how chaos and `docker-compose config` read Compose files, field by field.

    cargo build --workspace --example compose_json
    python3 backend/formats/src/compose/compare.py target/debug/examples/compose_json docker-compose FILE...

A file `agrees`, is `rejected` by both, or only by the reference (`lenient`). It is `reported` if chaos rejects it or
refuses each service that differs, and any other difference is `SILENT`: also a key that chaos neither reads nor names.
"""

import json
import os
import re
import subprocess
import sys
from collections import Counter
from pathlib import Path
from typing import Any

Json = dict[str, Any]

DEFAULT_NAMES = ["compose.yaml", "compose.yml", "docker-compose.yml", "docker-compose.yaml"]
ENVIRONMENT = {"HOME": "/home/user", "PATH": os.environ["PATH"]}
SECONDS = {"h": 3600, "m": 60, "s": 1, "ms": 1e-3, "µs": 1e-6, "ns": 1e-9}
CONDITIONS = {"service_started": "Started", "service_healthy": "Healthy", "service_completed_successfully": "Completed"}
COPIED = ["image", "pull_policy", "working_dir", "user", "hostname", "container_name", "stop_signal"]
SETS = ["group_add", "profiles", "aliases", "networks", "addresses", "extra_hosts", "links", "ports"]
# Keys of the reference that are compared under another name.
RENAMED = ["volumes", "volumes_from", "tmpfs", "secrets", "configs", "expose", "healthcheck", "scale"]


def seconds(text: str | None) -> float | None:
    parts = re.findall(r"([\d.]+)([a-zµ]+)", text or "")
    return round(sum(float(count) * SECONDS[unit] for count, unit in parts), 9) if parts else None


def restart(service: Json) -> str:
    kind, _, times = service.get("restart", "no").partition(":")
    if (policy := service.get("deploy", {}).get("restart_policy")) is not None:
        kind, times = policy.get("condition", "any"), policy.get("max_attempts")
    if kind == "on-failure":
        return f"OnFailure(Some({times}))" if int(times or 0) else "OnFailure(None)"
    return "No" if kind in ("no", "none") else "Always"


def health(check: Json) -> Json:
    test = check.get("test")
    if check.get("disable") or (test and test[0] == "NONE"):
        test = []
    elif test:
        test = (["/bin/sh", "-c"] if test[0] == "CMD-SHELL" else []) + test[1:]
    times = {key: seconds(check.get(key)) or None for key in ("interval", "timeout", "start_period")}
    return {"test": test, "retries": check.get("retries") or None, **times}


def build(keys: Json) -> Json:
    return {
        "context": keys["context"],
        "dockerfile": os.path.normpath(Path(keys["context"], keys.get("dockerfile", "Dockerfile"))),
        "inline": keys.get("dockerfile_inline"),
        "target": keys.get("target"),
        "args": {name: value for name, value in keys.get("args", {}).items() if value is not None},
    }


def volume_source(volume: Json, project: Json) -> list[Any]:
    if volume["type"] == "tmpfs":
        options = volume.get("tmpfs", {})
        return ["tmpfs", int(options.get("size", 0)) or None, options.get("mode")]
    options = project.get("volumes", {}).get(volume.get("source"), {}).get("driver_opts", {})
    if "bind" in options.get("o", ""):
        return ["bind", os.path.normpath(options["device"])]
    source = volume.get("source")
    return [volume["type"], os.path.normpath(source) if source else None]


def mounts(service: Json, project: Json) -> Json:
    found: Json = {}
    for entry in service.get("volumes_from", []):
        name, _, mode = entry.partition(":")
        for target, mount in mounts(project["services"].get(name, {}), project).items():
            found[target] = {**mount, "read_only": mount["read_only"] or mode == "ro"}

    def add(target: str | Path, source: list[Any], *, read_only: bool) -> None:
        found[os.path.normpath(Path("/", target))] = {"source": source, "read_only": read_only}

    for volume in service.get("volumes", []):
        add(volume["target"], volume_source(volume, project), read_only=volume.get("read_only", False))
    for entry in service.get("tmpfs", []):
        target, _, options = entry.partition(":")
        size, bits = re.search(r"size=(\d+)([kmg]?)(?![\d%])", options.lower()), re.search(r"mode=(\d+)", options)
        limit = int(size[1]) << 10 * " kmg".index(size[2] or " ") if size else None
        add(target, ["tmpfs", limit, int(bits[1], 8) if bits else None], read_only="ro" in options.split(","))
    for kind, directory in (("configs", "/"), ("secrets", "/run/secrets")):
        for one in service.get(kind, []):
            own = project[kind][one["source"]]
            content = ["content", own.get("content"), int(one["mode"], 8) if "mode" in one else None]
            source = ["bind", own["file"]] if "file" in own else content
            add(Path(directory, one.get("target", one["source"])), source, read_only=True)
    return found


def ports(service: Json) -> list[list[Any]]:
    found = {}
    for port in service.get("expose", []):
        found[int(re.split(r"[-/]", port)[0].rpartition(":")[2]), not port.endswith("/udp")] = False
    for port in service.get("ports", []):
        found[port["target"], port["protocol"] == "tcp"] = True
    return [[*port, is_published] for port, is_published in found.items()]


def expected(service: Json, project: Json) -> Json:
    """A service of the reference in the form that `compose_json` prints."""
    networks = {name: keys or {} for name, keys in service.get("networks", {"default": None}).items()}
    names = [service[key] for key in ("container_name", "hostname") if key in service]
    hosts = [entry.split("=", 1) for entry in service.get("extra_hosts", [])]
    dependencies = service.get("depends_on", {}).items()
    return {
        **{key: service.get(key) for key in [*COPIED, "entrypoint", "command"]},
        **{key: service.get(key, False) for key in ("init", "read_only")},
        **{key: service.get(key, []) for key in ("group_add", "profiles")},
        **{key: service.get(key, {}) for key in ("environment", "sysctls")},
        "build": build(service["build"]) if "build" in service else None,
        "health": health(service["healthcheck"]) if "healthcheck" in service else None,
        "shm_size": int(service.get("shm_size", 0)) or None,
        "mounts": mounts(service, project),
        "aliases": names + [alias for keys in networks.values() for alias in keys.get("aliases", [])],
        "networks": list(networks),
        "addresses": [keys["ipv4_address"] for keys in networks.values() if "ipv4_address" in keys],
        "extra_hosts": [host for host in hosts if host[1] != "host-gateway"],
        "links": [[link.split(":")[-1], link.split(":")[0]] for link in service.get("links", [])],
        "ports": ports(service),
        "depends_on": {name: CONDITIONS[it["condition"]] for name, it in dependencies if name in project["services"]},
        "restart": restart(service),
        "stop_grace_period": seconds(service.get("stop_grace_period")),
        "replicas": service.get("deploy", {}).get("replicas", service.get("scale", 1)),
    }


def differences(ours: Json, reference: Json, project: Json, directory: Path) -> list[str]:
    for mount in ours["mounts"].values():
        if mount["source"][0] == "bind":
            mount["source"][1] = os.path.normpath(directory / mount["source"][1])
    for key in ("context", "dockerfile") if ours["build"] else ():
        ours["build"][key] = os.path.normpath(directory / ours["build"][key])
    wanted, found = expected(reference, project), []
    for key, value in wanted.items():
        one, other = ours[key], value
        if key in SETS:
            one, other = ({json.dumps(it) for it in each} for each in (one, other))
        if isinstance(one, dict) and isinstance(other, dict):
            names = [name for name in one | other if one.get(name, ...) != other.get(name, ...)]
            found += [f"{key}.{name}: {one.get(name)!r} instead of {other.get(name)!r}" for name in names]
        elif one != other:
            found.append(f"{key}: {one!r} instead of {other!r}")
    named = " ".join(ours["ignored"] + ours["refused"])
    keys = [key for key, it in {**reference, **reference.get("deploy", {})}.items() if it and it != [""]]
    read = [*wanted, *RENAMED, "deploy", "restart_policy"]
    return found + [f"{key}: not named" for key in keys if key not in read and key not in named]


def run(command: list[str], directory: Path) -> tuple[str, str]:
    """Its output, or else its error."""
    environment = ENVIRONMENT | {"PWD": str(directory)}
    done = subprocess.run(command, cwd=directory, env=environment, capture_output=True, text=True, check=False)
    errors = [line for line in done.stderr.splitlines() if line and "level=warning" not in line]
    return ("", " ".join(errors)[:300]) if done.returncode else (done.stdout, "")


def compare(reader: str, compose: str, file: Path) -> tuple[str, list[str]]:
    is_default = file.name == next((name for name in DEFAULT_NAMES if (file.parent / name).is_file()), None)
    flags = [] if is_default else ["-f", file.name]
    theirs, their_error = run([compose, *flags, "config", "--format", "json"], file.parent)
    ours, our_error = run([reader, ".", *flags[1:]], file.parent)
    # The reference escapes dollar signs again.
    project, reading = json.loads(theirs.replace("$$", "$") or "{}"), json.loads(ours or "{}")
    # Without services the reference prints an empty project, and refuses to start it.
    their_error = their_error or ("" if project["services"] else "no services")
    our_error += "; ".join(reading.get("errors", []))
    if their_error:
        return "rejected" if our_error else "lenient", [f"reference: {their_error}", f"chaos: {our_error}"]
    if our_error:
        return "reported", [our_error]
    outline = [(it["name"], sorted(it["services"])) for it in (reading, project)]
    if outline[0] != outline[1]:
        return "SILENT", [f"{outline[0]} instead of {outline[1]}"]
    verdict, lines = "agrees", []
    for name, service in reading["services"].items():
        if found := differences(service, project["services"][name], project, file.parent):
            verdict = "reported" if service["refused"] and verdict != "SILENT" else "SILENT"
            lines += [f"{name}: {line}" for line in found]
    return verdict, lines


def main() -> int:
    reader, compose, *files = sys.argv[1:]
    counts: Counter[str] = Counter()
    for file in files:
        verdict, lines = compare(str(Path(reader).resolve()), compose, Path(file).resolve())
        counts[verdict] += 1
        print(f"{verdict:9}{file}", *lines, sep="\n           ", flush=True)
    print(", ".join(f"{count} {verdict}" for verdict, count in counts.most_common()))
    return 1 if counts["SILENT"] else 0


if __name__ == "__main__":
    sys.exit(main())

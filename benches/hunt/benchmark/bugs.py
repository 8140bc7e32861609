"""The entries of known.toml, which explains their keys."""

import hashlib
import os
import subprocess
import tomllib
from dataclasses import dataclass, field
from pathlib import Path

from benches.hunt.benchmark.signature import Signature

ROOT = Path(__file__).resolve().parents[3]
# Where benches/hunt/with installs.
SOFTWARE = Path(os.environ.get("XDG_CACHE_HOME") or Path.home() / ".cache") / "chaos/software"
# Independent test sets, which run only if --bugs names them.
ASIDE = ROOT / "benches/hunt/reported/aside.toml"
LATER = ROOT / "benches/hunt/reported/later.toml"
THIRD = ROOT / "benches/hunt/reported/third.toml"
REPORTED = [ROOT / "benches/hunt/known.toml", *sorted(set(ROOT.glob("benches/hunt/reported/*.toml")) - {ASIDE, LATER, THIRD})]


class NotTried(Exception):
    pass


@dataclass
class Fix:
    software: str | None = None
    options: dict[str, object] = field(default_factory=dict)


@dataclass
class Bug:
    what: str
    report: str
    workload: str
    software: str = ""
    violates: str = "linearizable"
    logs: str = ""
    runs: int = 20
    elusive: bool = False
    shrink: str = "5m"
    seconds: int = 60
    held_out: bool = False
    cheap: bool = False
    keeps: list[str] = field(default_factory=list)
    signature: Signature = field(default_factory=Signature)
    fixed: Fix | None = None

    @property
    def is_by_design(self) -> bool:
        return self.what.endswith("(by design)")

    @property
    def has_control(self) -> bool:
        return self.fixed is not None or self.signature != Signature()


def load(file: Path) -> dict[str, Bug]:
    bugs = {}
    for name, keys in tomllib.loads(file.read_text()).items():
        signature, fixed = Signature(**keys.pop("signature", {})), keys.pop("fixed", None)
        bugs[name] = bug = Bug(**keys, signature=signature, fixed=Fix(**fixed) if fixed else None)
        if bug.cheap and bug.held_out:
            raise ValueError(f"`{name}` is held out, so it cannot be in the cheap subset")
        if bug.fixed and not bug.fixed.options and bug.fixed.software in (None, bug.software):
            raise ValueError(f"`fixed` of `{name}` is the version under test: give it other `software` or `options`")
    return bugs


def command_with(software: str, *words: object) -> list[str]:
    return [str(word) for word in (ROOT / "benches/hunt/with", software, *words)]


def install(software: str) -> None:
    if subprocess.run(command_with(software, "env", "true")).returncode:
        raise NotTried(f"{software} is not installed")


def digest(file: Path) -> str:
    try:
        with file.open("rb") as content:
            return hashlib.file_digest(content, "sha256").hexdigest()
    except OSError as error:
        raise NotTried(error) from error

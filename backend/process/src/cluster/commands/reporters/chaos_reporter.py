"""A pytest plugin of `chaos test`. It writes the events of chaos/src/test_output/reporter.rs."""

import os
from json import dumps
from typing import Any, BinaryIO


def pytest_configure(config: Any) -> None:
    # Workers of xdist, and a pytest that a test starts, must not report.
    path = os.environ.pop("CHAOS_TEST_EVENTS", None)
    if path:
        config.add_cleanup(lambda: os.environ.update(CHAOS_TEST_EVENTS=path))
        try:
            # Opened now, because tests may mock the file system.
            file = open(path, "ab", buffering=0)
        except OSError:
            return
        config.add_cleanup(file.close)
        config.pluginmanager.register(Reporter(file))


class Reporter:
    def __init__(self, file: BinaryIO) -> None:
        self.file = file
        self.started: "set[str]" = set()
        self.subtests: "dict[str, int]" = {}
        self.with_failed_subtests: "set[str]" = set()

    def emit(self, **event: object) -> None:
        self.file.write(dumps(dict(event, runner="pytest")).encode() + b"\n")

    def result(self, report: Any) -> None:
        message = None
        if report.failed:
            crash = getattr(report.longrepr, "reprcrash", None)
            if crash:
                # The first frame in the test's file. Others may be in a library, or in pytest itself.
                frames = getattr(getattr(report.longrepr, "reprtraceback", None), "reprentries", [])
                places = filter(None, (getattr(frame, "reprfileloc", None) for frame in frames))
                file = os.path.basename(report.location[0])
                place = next((it for it in places if os.path.basename(it.path) == file), crash)
                text = f"{os.path.basename(place.path)}:{place.lineno}: " + crash.message.split("\n")[0]
            else:
                # A missing fixture has an `errorstring`.
                text = getattr(report.longrepr, "errorstring", "").split("\n")[0] or report.longreprtext.split("\n")[-1]
            message = text[:1000].encode(errors="replace").decode()
        # A test marked `xfail` that fails has run, so it counts as passed although pytest says skipped.
        is_expected = report.skipped and report.when == "call" and hasattr(report, "wasxfail")
        # A scenario's test that is marked so must not verify its own fix.
        outcome = "passed" if is_expected and "CHAOS_CONTROL" not in os.environ else report.outcome
        if hasattr(getattr(report, "context", None), "kwargs"):
            self.emit(subtest=self.subtest_name(report), outcome=outcome)
            if not report.failed:
                return
            self.with_failed_subtests.add(report.nodeid)
        elif report.nodeid in self.with_failed_subtests:
            # pytest fails a test whose subtest has failed, but may mark it so only after this hook.
            self.with_failed_subtests.remove(report.nodeid)
            outcome = "failed"
        self.emit(name=report.nodeid, outcome=outcome, message=message, seconds=getattr(report, "duration", None))

    def subtest_name(self, report: Any) -> str:
        parts = [] if report.context.msg is None else [str(report.context.msg)]
        # Leave memory addresses out of the name, because they differ from run to run.
        parts += [f"{key}={value}" for key, value in report.context.kwargs.items() if " at 0x" not in str(value)]
        name = f"{report.nodeid}/{','.join(parts) or 'subtest'}"[:1000].encode(errors="replace").decode()
        number = self.subtests[name] = self.subtests.get(name, 0) + 1
        return name if number == 1 else f"{name} #{number}"

    def pytest_sessionstart(self) -> None:
        self.emit()

    def pytest_collection_modifyitems(self, config: Any, items: "list[Any]") -> None:
        only = [item for item in items if item.nodeid == os.environ.get("CHAOS_ONLY_TEST")]
        if only:
            config.hook.pytest_deselected(items=[item for item in items if item not in only])
            items[:] = only

    def pytest_sessionfinish(self, session: Any, exitstatus: int) -> None:
        # 2 is an interruption, also by an error in the collection, and 3 an internal error.
        is_cut_short = len(self.started) < session.testscollected or (session.testsfailed > 0 and not self.started)
        self.emit(stopped_early=is_cut_short or exitstatus in (2, 3))

    def pytest_collectreport(self, report: Any) -> None:
        if not report.passed:
            self.result(report)

    def pytest_runtest_logstart(self, nodeid: str) -> None:
        self.started.add(nodeid)
        self.emit(name=nodeid)

    def pytest_runtest_logreport(self, report: Any) -> None:
        # A failed attempt that a plugin will retry has none of these outcomes, and so is not reported.
        if report.failed or report.skipped or (report.passed and report.when == "call"):
            self.result(report)

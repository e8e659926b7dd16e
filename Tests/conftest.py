"""The options, the `lab` fixture and the hooks of the process tests. pytest.ini lists their markers."""

import os
import shutil
import signal
import subprocess
import sys
import tempfile
from collections.abc import Generator, Iterator
from pathlib import Path

import pytest
from harness import IS_UNSHARED, Lab

collect_ignore = [
    "Process/Harness",
    # Programs, which hold no tests.
    "Process/Accounts/bound_dashboard.py",
    "Process/Accounts/run_page.py",
    "Process/Jobs/job_page.py",
    "Process/Markdown",
    "Process/Python/project",
    "Process/Python/spiders",
    # It needs packages of its own, so scripts/test-full names it.
    "Process/ScrapeAPI/clients.py",
]
HAS_FAILED = pytest.StashKey[bool]()


def pytest_addoption(parser: pytest.Parser) -> None:
    add = parser.getgroup("mocra").addoption
    add("--full", action="store_true", help="use the larger sizes, as the parts of make test-full do")
    add("--released", metavar="PATH", help="the binary of the last release")
    add("--record", metavar="VERSION", help="Compatibility: the release to record")
    add("--program", metavar="PATH", help="Queues/embedded.py: the built examples/embed-node")
    add("--scrapy", metavar="PYTHON", help="Python/parity.py: also compare with this interpreter's Scrapy")
    add("--python", default=sys.executable, help="Python/projects.py: an interpreter with Scrapy and msgpack")
    add("--seed", type=int, help="the seed of random faults")
    add("--tasks", type=int, help="Queues: the number of tasks in the fault tests")
    add("--broker", choices=["nats", "kafka"], default="nats", help="Cluster/shard_faults.py: the broker")
    add("--kafka", default="", metavar="HOST:PORT,...", help="Queues/churn.py: existing Kafka brokers")
    add("--nats", default="", metavar="nats://HOST:PORT,...", help="Queues/churn.py: existing NATS servers")
    add("--user", help="Queues/churn.py: the user on the existing brokers")
    add("--password-file", type=Path, help="Queues/churn.py: the file with that user's password")
    add("--mechanism", default="PLAIN", help="Queues/churn.py: Kafka's SASL mechanism")
    sizes = {
        "Browser/crashes.py": {"kills": 20},
        "Cluster/faults.py": {"rounds": 100, "nodes": 3},
        "Cluster/shard_faults.py": {"hosts": 100, "pages": 150, "faults": 20, "shards": 8, "delay-ms": 2000},
        "Queues/flood.py": {"seconds": 120},
        "Restores/interleaving.py": {"steps": 24},
    }
    for suite, defaults in sizes.items():
        for name, default in defaults.items():
            add(f"--{name}", type=int, default=default, help=f"{suite} (default: {default})")


def pytest_configure() -> None:
    # Unwinding stops the nodes.
    signal.signal(signal.SIGTERM, signal.default_int_handler)


@pytest.hookimpl(tryfirst=True)
def pytest_collection_modifyitems(items: list[pytest.Item]) -> None:
    for item in items:
        if {marker.name for marker in item.iter_markers()} - {"parametrize", "unshare"} == {"slow"}:
            raise pytest.UsageError(f"{item.nodeid} would never run: add a part's marker to `slow`")


@pytest.fixture
def lab(request: pytest.FixtureRequest) -> Iterator[Lab]:
    """A failed test keeps its files."""
    with Lab(request.config.option) as lab:
        yield lab
    if not request.node.stash.get(HAS_FAILED, False):
        shutil.rmtree(lab.directory)


@pytest.hookimpl(wrapper=True, tryfirst=True)
def pytest_runtest_makereport(item: pytest.Item) -> Generator[None, pytest.TestReport, pytest.TestReport]:
    report = yield
    if report.failed and (lab := getattr(item, "funcargs", {}).get("lab")):
        item.stash[HAS_FAILED] = True
        for node in lab.nodes:
            report.sections.append((f"end of the log of {node}", "\n".join(node.log.splitlines()[-12:])))
        report.sections.append(("files of the test", str(lab.directory)))
    return report


def pytest_runtest_logreport(report: pytest.TestReport) -> None:
    """Passes skips on to the summary of scripts/lib.sh."""
    if report.skipped and (path := os.environ.get("MOCRA_TEST_SKIPS")):
        reason = report.longrepr[2].removeprefix("Skipped: ")
        with open(path, "a") as file:
            print(f"{report.head_line}: {reason}", file=file)


@pytest.hookimpl(tryfirst=True)
def pytest_pyfunc_call(pyfuncitem: pytest.Function) -> bool | None:
    """Runs a test with the marker `unshare` in another pytest process."""
    if not (marker := pyfuncitem.get_closest_marker("unshare")):
        return None
    if IS_UNSHARED:
        subprocess.run(["ip", "link", "set", "lo", "up"], check=True)
        return None
    unshare = ["unshare", *marker.args]
    if subprocess.run([*unshare, "true"]).returncode:
        pytest.skip("it needs a network namespace")
    config = pyfuncitem.config
    command = [*unshare, sys.executable, "-m", "pytest", pyfuncitem.nodeid] + ["--full"] * config.option.full
    with tempfile.NamedTemporaryFile("r") as skips:
        variables = os.environ | {"MOCRA_TEST_UNSHARED": "1", "MOCRA_TEST_SKIPS": skips.name}
        done = subprocess.run(command, cwd=config.rootpath, env=variables, capture_output=True, text=True)
        if done.returncode:
            pytest.fail(done.stdout + done.stderr, pytrace=False)
        if line := skips.readline():
            pytest.skip(line.partition(": ")[2].strip())
    return True

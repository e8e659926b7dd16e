"""Runs the commands of docs/guides/high-volume-node.md in one shell, with free ports and fewer sites."""

import contextlib
import json
import os
import re
import signal
import subprocess
from collections import Counter
from typing import Any

from harness import ROOT, Lab, free_port, wait_until
from Queues.brokers import program

PAGE = (ROOT / "docs/guides/high-volume-node.md").read_text()
SITES = 12


class Shell:
    """A bash that exits at the first failed command. Its background processes end with the test."""

    def __init__(self, lab: Lab) -> None:
        self.directory, self.log = lab.directory, lab.directory / "shell.log"
        (lab.directory / "bin").mkdir()
        (lab.directory / "bin/mocra").symlink_to(lab.binary)
        variables = os.environ | {"PATH": f"{lab.directory}/bin:{os.environ['PATH']}", "no_proxy": "*"}
        with open(self.log, "wb") as log:
            self.process = subprocess.Popen(
                ["bash", "-e"],
                stdin=subprocess.PIPE,
                stdout=log,
                stderr=log,
                cwd=lab.directory,
                env=variables,
                start_new_session=True,
            )
        lab.callback(self.kill)
        # A node that the tutorial has killed or stopped does not exit with 0.
        self.run('wait() { builtin wait "$@" || :; }')

    def kill(self) -> None:
        with contextlib.suppress(ProcessLookupError):
            os.killpg(self.process.pid, signal.SIGKILL)
        self.process.communicate()

    def run(self, commands: str) -> str:
        """Returns the output of the commands."""
        done, start = self.directory / "done", self.log.stat().st_size
        done.unlink(missing_ok=True)
        assert self.process.stdin
        self.process.stdin.write(f"{{\n{commands}\n}} < /dev/null\ntouch done\n".encode())
        self.process.stdin.flush()
        wait_until(commands, lambda: done.exists() or self.process.poll() is not None, timeout=120)
        output = self.log.read_bytes()[start:].decode()
        assert done.exists(), f"{commands}\n{output}"
        return output


def blocks(language: str, page: str) -> list[str]:
    return re.findall(rf"^```{language}\n(.*?)^```", page, re.MULTILINE | re.DOTALL)


def test_the_tutorial_takes_a_job_from_one_node_to_three(lab: Lab) -> None:
    ports = {port: str(free_port()) for port in "4333 7001 7002 7003 8000 8081 8082 8083".split()}
    values = ports | {"200": str(SITES), "200000": str(SITES * 1000), "1000": str(SITES * 3)}
    page = re.sub(r"\b\d+\b", lambda match: values.get(match[0], match[0]), PAGE)
    page = page.replace("/usr/sbin/nats-server", program("nats-server"))
    start, submit, measure, change, kill, spread, recrawl, schedule, end = blocks("sh", page)
    (lab.directory / "mocra.toml").write_text(*blocks("toml", page))
    shell = Shell(lab)

    def record(*options: str, name: str = "web") -> Any:
        api = ["--api", f"http://127.0.0.1:{ports['8081']}", "--key-file", lab.directory / "keys"]
        return json.loads(lab.mocra("runs", name, *options, *api).stdout)

    def urls(data: str, run: str = "*") -> list[str]:
        files = lab.directory.glob(f"{data}/runs/{run}/items*.jsonl")
        return [json.loads(line)["url"] for file in files for line in file.read_bytes().split(b"\n")[:-1]]

    def wait_for_items(data: str) -> None:
        wanted = len(urls(data)) + SITES
        wait_until(f"further items in {data}", lambda: len(urls(data)) >= wanted)

    shell.run(start)
    shell.run(submit)
    wait_for_items("data")
    assert "pages/s" in shell.run(measure)
    shell.run(change)
    shell.run(kill)
    blocked = [url for url in urls("data") if "//127.0.0.2:" in url]
    wait_for_items("data")
    assert record("--job")["exclude"] == ["/docs/7/"]
    run = record("--json")["id"]
    shell.run(spread)
    wait_for_items("data[23]")
    assert record("--json")["id"] == run
    shell.run(recrawl)
    second = record("--json", name="index")
    changes = second["figures"]["changes"]
    assert second["pass"]["number"] == 2 and changes["unchanged"] > 0 and changes["new"] > 0
    assert changes["changed"] == changes["removed"] == 0
    assert re.search(r"next +\d{4}-", shell.run(schedule))
    shell.run(end)
    # A fetch that was in flight at the block may still have its item.
    assert sum("//127.0.0.2:" in url for url in urls("data*")) <= len(blocked) + 1
    assert [url for url, count in Counter(urls("data", run)).items() if count > 1] == []

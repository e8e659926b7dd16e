"""Nodes that take jobs, and the command that submits them."""

import json
import os
import subprocess

from harness import KEY, STEADY_RAFT, Cluster, merged, wait_until
from sharding import NATS, sharded, wait_balanced
from Sinks.s3_servers import environment

JOBS_KEY = "jobs-0123456789abcdef0123456789abcdef"
ACME_KEY, RIVAL_KEY = "acme-" + JOBS_KEY, "rival-" + JOBS_KEY


class Fleet:
    """One node without Raft, or a cluster of `size` with `shards`."""

    def __init__(self, lab, config=None, size=0, shards=0, store=None, broker=None, raft=STEADY_RAFT):
        self.lab, self.environment = lab, environment(store.endpoint) if store else {}
        keys = lab.directory / "keys"
        keys.touch(0o600)
        bound = f"{ACME_KEY} jobs accounts=acme\n{RIVAL_KEY} jobs accounts=rival\n"
        keys.write_text(f"{JOBS_KEY} jobs\nread-{KEY} read\n{bound}")
        config = merged({"jobs": {"enabled": True}, "api": {"api_key_file": keys}}, config)
        if not size:
            self.nodes = [lab.node("node", config)]
            self.nodes[0].environment = self.environment
            self.nodes[0].start()
            wait_until("a ready node", lambda: self.nodes[0].get("/ready"))
            return
        config = merged(config, raft)
        self.cluster = Cluster(lab, sharded(broker or NATS(lab), shards, config) if shards else config)
        for _ in range(size):
            self.cluster.add().environment = self.environment
        self.nodes = self.cluster.start().nodes
        if shards:
            wait_balanced(self.cluster)

        def has_newest_version(node):
            status = node.status()
            return {member["command_version"] for member in status["nodes"]} == {status["command_version"]}

        for node in self.nodes:
            wait_until("the command version", lambda node=node: has_newest_version(node))
            wait_until("a ready node", lambda node=node: node.get("/ready"))

    def flags(self, key=JOBS_KEY, node=None):
        path = self.lab.directory / f"key-{key[:4]}"
        path.write_text(key)
        return ["--submit", (node or self.nodes[0]).api, "--key-file", path]

    def submit(self, *arguments, key=JOBS_KEY, node=None, **options):
        return crawl(self.lab, *arguments, *self.flags(key, node), **options)

    def post(self, path, body, key=JOBS_KEY):
        return self.nodes[0].request("POST", path, body, {"Authorization": f"Bearer {key or KEY}"})

    def rows(self, run):
        files = [path for node in self.nodes for path in node.data.glob(f"runs/{run}/items*.jsonl")]
        return [json.loads(line) for path in files for line in path.read_text().splitlines()]


def crawl(lab, *arguments, variables=None, **options):
    command = [lab.binary, "crawl", *map(str, arguments)]
    env = os.environ | (variables or {})
    return subprocess.run(
        command, capture_output=True, text=True, timeout=240, cwd=lab.directory, env=env, **options
    )


def summary(done, code=0):
    assert done.returncode == code, done.stderr
    return json.loads(done.stdout)


def run_of(done):
    return done.stderr.partition("submitted as run ")[2].split()[0]


def allow_all(web):
    return [word for address in web.addresses for word in ("--allow-host", address)]

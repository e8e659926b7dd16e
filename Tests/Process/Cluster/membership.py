"""The life of a cluster: founding, growing, shrinking, restarts, recovery and backups."""

import re

import pytest
from harness import Cluster, Lab, Node, merged, site_module, wait_until
from workload import Workload

pytestmark = [pytest.mark.slow, pytest.mark.cluster]


def test_single_node_becomes_the_first_member(lab: Lab) -> None:
    origin, postgres = lab.origin(), lab.postgres()
    origin.broken.add(origin.url(1, "done", 3, page=1))
    modules = [site_module(name, origin.url(1, name, 3)) for name in ("done", "active", "paused")]
    config = {"modules": modules, "sinks": [postgres.sink()]}
    config["policy"] = {"overrides": [{"kind": "parse", "dlq": "always"}]}
    single = lab.node("single", config).start()
    done = single.wait_for_run(single.dispatch("done", idempotency_key="before"))
    single.call("PUT", "/config/accounts/free", {"settings": {"frontier.max_pages": 9}})
    single.post("/control/pause", {"scope": "module:paused"})
    paused = single.dispatch("paused")
    origin.hold("active")
    active = single.dispatch("active")
    wait_until("the active run's first item", lambda: len(postgres.items()) == 3)
    single.kill()

    cluster = Cluster(lab, config, tls=True)
    cluster.enroll(single)
    joined = [cluster.add() for _ in range(2)][-1]
    cluster.start()
    origin.release("active")
    assert joined.run(done["id"])["figures"] == done["figures"]
    assert joined.dispatch("done", idempotency_key="before") == done["id"]
    assert [letter["run"] for letter in joined.get("/dlq/messages")["messages"]] == [done["id"]]
    assert joined.get("/config/accounts/free") == single.get("/config/accounts/free")
    assert joined.wait_for_run(active)["node"] == "single"
    assert [request.url for request in origin.log].count(origin.url(1, "active", 3)) == 1, "not resumed"
    assert joined.run(paused)["state"] == "queued"
    joined.post("/control/resume", {"scope": "module:paused"})
    joined.wait_for_run(paused)
    expected = {url for name in ("done", "active", "paused") for url in origin.urls(1, name, 3)}
    assert sorted(item["url"] for item in postgres.items()) == sorted(expected - origin.broken)


def grow(cluster: Cluster, workload: Workload, size: int) -> None:
    while len(cluster.nodes) < size:
        cluster.add().start()
    cluster.wait_healthy()
    workload.wait_for_progress()


def remove(cluster: Cluster, workload: Workload, node: Node) -> None:
    cluster.others(node)[0].cli("cluster", "remove", node.name)
    cluster.nodes.remove(node)
    cluster.wait_healthy()
    assert not node.is_running or wait_until(f"{node} to know", lambda: "removed" in node.log)
    node.kill()
    workload.wait_for_progress()


def restart_each(cluster: Cluster, workload: Workload) -> None:
    cluster.link_peers()
    for node in cluster.nodes:
        assert node.stop() in (0, 11)
        node.start().cli("cluster", "wait-healthy", "--nodes", len(cluster.nodes))
        workload.wait_for_progress()


def lose_majority(cluster: Cluster, workload: Workload) -> None:
    # The leader has every acknowledged write, so the workload's checks still apply after the recovery.
    survivor = cluster.leader()
    before, (lost, returning) = survivor.status(), cluster.others(survivor)
    lost.wipe()
    returning.kill()
    assert survivor.request("PUT", "/cache/probe", {"value": "1"}).status == 503
    recover = ["cluster", "recover", "--data-dir", survivor.data]
    assert cluster.lab.mocra(*recover, "--force", check=False).returncode != 0, "recovered a running node"
    survivor.stop()
    assert cluster.lab.mocra(*recover, check=False).returncode != 0, "recovered without --force"
    cluster.lab.mocra(*recover, "--force")
    cluster.nodes = [survivor]
    survivor.start()
    cluster.wait_healthy()
    assert survivor.status()["generation"] > before["generation"]

    returning.start()
    assert returning.request("PUT", "/cache/probe", {"value": "2"}).status == 503
    wait_until("the old member to be refused", lambda: re.search("recover|generation", returning.log))
    returning.kill()
    grow(cluster, workload, 3)


def test_grow_shrink_restart_and_recover_under_load(lab: Lab) -> None:
    workload = Workload(lab, lab.origin())
    cluster = lab.cluster(1, merged(workload.config, {"raft": {"voters": 5}}), tls=True)
    workload.start(cluster)
    workload.wait_for_progress()
    grow(cluster, workload, 3)
    grow(cluster, workload, 5)
    remove(cluster, workload, cluster.others(cluster.leader())[0])
    remove(cluster, workload, cluster.leader())
    restart_each(cluster, workload)
    lose_majority(cluster, workload)
    workload.verify()


def test_stopping_leader_hands_over(lab: Lab) -> None:
    # No election could start within the wait below.
    timeouts = {"election_timeout_ms": 120_000, "lease_ms": 240_000}
    cluster = lab.cluster(1, {"modules": [site_module("pages", lab.origin().url(1))], "raft": timeouts})
    for _ in range(2):
        cluster.add().start()
        cluster.wait_healthy()
    cluster.leader().stop()
    cluster.leader(timeout=60).call("PUT", "/cache/key", {"value": "1"})


def test_replacement_at_another_address(lab: Lab) -> None:
    origin = lab.origin()
    cluster = lab.cluster(3, {"modules": [site_module("pages", origin.url(1, pages=3))]})
    origin.hold("site")
    run = cluster.leader().dispatch("pages")
    lost = cluster.named(cluster.leader().wait_for_run(run, "running")["node"])
    lost.kill()
    cluster.nodes.remove(lost)
    origin.release("site")
    assert cluster.leader().get("/dlq/messages")["unavailable"] == [lost.name]
    replacement = cluster.add(lost.name).start()
    cluster.wait_healthy()
    assert replacement.wait_for_run(run)["figures"]["items"] == 3
    assert lost.raft_address not in [member["address"] for member in replacement.status()["nodes"]]

    lost.start()
    wait_until("the old node to be refused", lambda: "removed" in lost.log)
    assert lost.request("POST", "/tasks/dispatch", {"module": "pages"}).status == 503
    cluster.wait_healthy()


def test_runs_go_to_nodes_with_their_module_version(lab: Lab) -> None:
    module = site_module("pages", lab.origin().url(1))
    cluster = lab.cluster(3, {"modules": [module]})
    cluster.nodes[0].post("/control/pause", {"scope": "namespace"})
    old = cluster.nodes[0].dispatch("pages")
    upgraded = cluster.nodes[2]
    upgraded.stop()
    upgraded.configure({"modules": [module | {"version": 2}]})
    upgraded.start()
    cluster.wait_healthy()
    wait_until("version 2", lambda: cluster.leader().status()["nodes"][2]["modules"] == {"pages": 2})
    new = upgraded.dispatch("pages")
    cluster.leader().post("/control/resume", {"scope": "namespace"})
    assert upgraded.wait_for_run(old)["node"] != upgraded.name
    assert upgraded.wait_for_run(new)["node"] == upgraded.name


def test_command_version_waits_for_every_member(lab: Lab) -> None:
    held = {"raft": {"max_command_version": 8}}
    cluster = lab.cluster(3, {"modules": [site_module("pages", lab.origin().url(1))]} | held)

    def upgrade(node: Node) -> None:
        node.stop()
        node.configure({"raft": {"max_command_version": None}})
        node.start()

    def versions() -> tuple[int, list[int]]:
        status = cluster.leader().status()
        return status["command_version"], [member["command_version"] for member in status["nodes"]]

    first, second, last = cluster.nodes
    for node in (first, second):
        upgrade(node)
        cluster.wait_healthy()
    # A member that is down may return with its old build.
    last.kill()
    wait_until("its lease to expire", lambda: not cluster.leader().status()["nodes"][2]["live"])
    first.wait_for_run(first.dispatch("pages"))
    newest = versions()[1][0]
    assert newest > 8 and versions() == (8, [newest, newest, 8])
    last.start()
    upgrade(last)
    wait_until("the newest version", lambda: versions() == (newest, [newest] * 3))


def test_runs_leave_a_node_that_cannot_start_them(lab: Lab) -> None:
    cluster = Cluster(lab, {"modules": [site_module("pages", lab.origin().url(1, pages=3))]})
    faulty, healthy = cluster.add(), cluster.add()
    (lab.directory / "file").touch()
    sink = {"type": "jsonl", "path": f"{lab.directory}/file/{{run}}.jsonl"}
    faulty.configure({"sinks": [sink], "warmup": {"attempts": 1}})
    cluster.start()
    healthy.post("/control/pause", {"scope": "node"})
    runs = [faulty.dispatch("pages") for _ in range(2)]
    wait_until("the sink to fail", lambda: "will be retried" in faulty.log)
    healthy.post("/control/resume", {"scope": "node"})
    assert [healthy.wait_for_run(run)["node"] for run in runs] == [healthy.name] * 2


def test_forgotten_run_stays_cancelled(lab: Lab) -> None:
    origin = lab.origin()
    config = {"modules": [site_module("pages", origin.url(1, pages=3))], "store": {"retention": {"runs": 1}}}
    cluster = lab.cluster(3, config)
    origin.hold("site")
    run = cluster.leader().dispatch("pages")
    owner = cluster.named(cluster.leader().wait_for_run(run, "running")["node"])
    owner.kill()
    survivor = cluster.leader()
    wait_until("the cancellation", lambda: survivor.request("POST", f"/runs/{run}/cancel").status != 503)
    wait_until("retention", lambda: survivor.request("GET", f"/runs/{run}").status == 404)

    sections = {name: owner.config.pop(name) for name in ("raft", "cache")}
    assert owner.start(wait=False).wait_exit() == 2
    assert "belongs to a cluster member" in owner.log
    owner.configure(sections)
    owner.start()
    wait_until("the owner to drop the run", lambda: f"run {run} is no longer assigned" in owner.log)
    assert owner.runs() == []


def test_join_and_add_commands(lab: Lab) -> None:
    cluster = lab.cluster(1, {"modules": [site_module("pages", lab.origin().url(1))]}, tls=True)
    [founder], (joining, invited, absent) = cluster.nodes[:], [cluster.add() for _ in range(3)]
    cluster.nodes.remove(absent)
    for node in (joining, invited):
        node.configure({"raft": {"peers": [absent.raft_address]}})
        node.start()
        assert node.request("GET", "/ready").status == 503
    joining.cli("cluster", "join", founder.raft_address)
    founder.cli("cluster", "add", invited.raft_address)
    cluster.wait_healthy()


def test_backup_and_restore(lab: Lab) -> None:
    origin = lab.origin()
    cluster = lab.cluster(3, {"modules": [site_module("pages", origin.url(1, pages=3))]}, tls=True)
    node, archive = cluster.nodes[0], lab.directory / "backup.tar.zst"
    done = node.wait_for_run(node.dispatch("pages"))["id"]
    node.post("/control/pause", {"scope": "namespace"})
    queued = node.dispatch("pages")
    node.call("PUT", "/cache/saved", {"value": "1"})
    before = node.status()
    report = lab.mocra("backup", "snapshot", "--data-dir", node.data, "--output", archive)
    position = re.search(r"(?:index|position) (\d+)", report.stdout + report.stderr)
    assert position and int(position[1]) >= before["commit_index"], report
    for member in cluster.nodes:
        member.wipe()

    lab.mocra("restore", archive, "--data-dir", node.data)
    lab.mocra("verify", node.data)
    node.start(wait=False)
    assert node.wait_exit() > 0 and "cluster recover" in node.log
    lab.mocra("cluster", "recover", "--force", "--data-dir", node.data)
    cluster.nodes = [node]
    node.start()
    joined = [cluster.add().start() for _ in range(2)][-1]
    cluster.wait_healthy()
    assert joined.status()["generation"] > before["generation"]
    assert joined.get("/cache/saved")["value"] == "1"
    assert [joined.run(run)["state"] for run in (done, queued)] == ["completed", "queued"]
    joined.post("/control/resume", {"scope": "namespace"})
    joined.wait_for_run(queued)

"""Installs, converts, upgrades and scales the Helm chart against a real control plane.

Needs root, and helm, kubectl, etcd and the Kubernetes servers in PATH. scripts/check-deploy installs them.
--released names the binary in the released chart's image.
"""

import contextlib
import functools
import json
import os
import subprocess
import tempfile
import urllib.request
from collections.abc import Iterator
from pathlib import Path
from typing import Any

import pytest
import yaml
from Deploy.cluster_dns import ClusterDNS
from Deploy.control_plane import GATEWAY, ControlPlane, run
from Deploy.kubelet import Kubelet, Pod
from harness import BASE_CONFIG, ROOT, Lab, merged, site_module, toml, wait_until
from Queues.brokers import program

pytestmark = [pytest.mark.slow, pytest.mark.deploy]

CHART = ROOT / "deploy/helm/mocra"
RELEASED_CHART = ROOT / "Tests/Compatibility/0.1.0-format3/chart.tgz"
NAME = "crawl-mocra"
PODS = [f"{NAME}-{ordinal}" for ordinal in range(3)]
RAFT = {"replicas": 3, "raft": {"enabled": True, "tlsSecret": "tls"}}
MISSING_IMAGE = {"image": {"tag": "missing"}}
TIMEOUT = 180
shared = contextlib.ExitStack()


@pytest.fixture(scope="module", autouse=True)
def shared_servers() -> Iterator[None]:
    os.environ["no_proxy"] = "*"
    with shared:
        yield


@functools.cache
def cluster() -> tuple[ControlPlane, ClusterDNS]:
    """One control plane serves all tests, each in a namespace of its own."""
    directory = Path(shared.enter_context(tempfile.TemporaryDirectory(prefix="mocra-kubernetes-")))
    os.environ |= {name: str(directory / "cache") for name in ("KUBECACHEDIR", "HELM_CACHE_HOME")}
    return ControlPlane(directory, shared), ClusterDNS()


class Release:
    def __init__(self, lab: Lab, namespace: str, name: str = "mocra") -> None:
        self.lab, self.namespace = lab, namespace
        self.plane, dns = cluster()
        self.plane.add_namespace(namespace)
        self.kubelet = Kubelet(self.plane, dns, namespace, lab.directory)
        lab.callback(self.kubelet.close)
        released = os.path.abspath(lab.options.released or lab.binary)
        self.kubelet.images = {"mocra:a": lab.binary, "mocra:b": lab.binary, "mocra:released": released}
        self.origin = lab.origin(GATEWAY.removesuffix(".1"))
        modules = [site_module("pages", self.origin.url(1, pages=3))]
        config = merged(BASE_CONFIG, {"name": name, "api": None, "modules": modules})
        text = "".join(f"{key} = {toml(value)}\n" for key, value in config.items())
        self.values = {"config": text, "image": {"tag": "a"}}
        self.add_certificates("tls")

    def add_certificates(self, secret: str) -> None:
        directory = self.lab.directory / secret
        self.lab.mocra("cluster", "certs", "--dir", directory, "--cluster", "mocra", *PODS)
        (directory / "ca.key").unlink()
        self.kubectl("create", "secret", "generic", secret, "--from-file", directory)

    def kubectl(self, *arguments: Any, input: str | None = None) -> str:
        return run("kubectl", "--namespace", self.namespace, *arguments, input=input)

    def helm(self, command: str, *values: dict[str, Any], chart: Path = CHART, flags: str = "") -> str:
        text = json.dumps(merged(self.values, *values))
        arguments = ["crawl", chart, "--namespace", self.namespace, "--values", "-", *flags.split()]
        return run("helm", command, *arguments, input=text)

    def settle(self, command: str, *values: dict[str, Any], chart: Path = CHART, flags: str = "") -> None:
        """Runs Helm, and waits as a deployment pipeline would."""
        self.helm(command, *values, chart=chart, flags=f"{flags} --wait --wait-for-jobs --timeout {TIMEOUT}s")
        assert not self.kubelet.errors, self.kubelet.errors

    def apply(self, *values: dict[str, Any]) -> str:
        output = self.kubectl("apply", "--filename", "-", input=self.helm("template", *values))
        self.kubectl("rollout", "status", f"statefulset/{NAME}", f"--timeout={TIMEOUT}s")
        self.kubectl("wait", "--for=condition=complete", "job", "--all", f"--timeout={TIMEOUT}s")
        return output

    def pod(self, ordinal: int) -> Pod:
        return wait_until(f"pod {ordinal}", lambda: self.kubelet.current().get(PODS[ordinal]))

    def mocra(self, *arguments: str, ordinal: int = 0) -> str:
        return self.pod(ordinal).execute("mocra", *arguments)

    def key(self) -> str:
        return self.kubelet.data("secret", NAME)["keys"]

    def call(self, path: str, body: Any = None, pod: Pod | None = None) -> Any:
        headers = {"Authorization": f"Bearer {self.key()}", "Content-Type": "application/json"}
        url = f"http://{(pod or self.pod(0)).address}:8080{path}"
        request = urllib.request.Request(url, body and json.dumps(body).encode(), headers)
        try:
            with urllib.request.urlopen(request, timeout=30) as response:
                return json.load(response)
        except OSError as error:
            raise AssertionError(f"{url}: {error}") from None

    def crawl(self) -> str:
        run_id = wait_until("a dispatch", lambda: self.call("/tasks/dispatch", {"module": "pages"}))["run_id"]
        self.wait_for_run(run_id)
        return run_id

    def wait_for_run(self, run_id: str, pod: Pod | None = None) -> None:
        wait_until("the run", lambda: self.call(f"/runs/{run_id}", pod=pod)["state"] == "completed")

    def members(self, count: int) -> dict[str, str]:
        """Waits for a healthy cluster of exactly the first pods, and returns their member ids."""

        def healthy() -> dict[str, str]:
            self.mocra("cluster", "wait-healthy", "--nodes", str(count), "--timeout", "5")
            members = {node["name"]: node["id"] for node in self.call("/cluster/nodes")["nodes"]}
            assert list(members) == PODS[:count], members
            return members

        return wait_until(f"{count} members", healthy, TIMEOUT, 1)

    def record_stops(self) -> list[tuple[str, int]]:
        """From now on, lists each node that is stopped, with the number of other nodes that are ready."""
        stops = []

        def record(pod: Pod) -> None:
            if pod.name in PODS:
                others = [other for other in self.kubelet.current().values() if other.name in PODS]
                stops.append((pod.name, sum(other.get("/ready") == 200 for other in others)))

        self.kubelet.on_stop = record
        return stops

    def wait_for_image(self, tag: str, *ordinals: int) -> None:
        def images() -> set[str]:
            return {self.pod(ordinal).container["image"] for ordinal in ordinals}

        wait_until(f"pods with the image {tag}", lambda: images() == {f"mocra:{tag}"}, TIMEOUT)


def test_converting_a_released_node_to_raft(lab: Lab) -> None:
    release = Release(lab, "convert")
    release.settle("install", {"image": {"tag": "released"}}, chart=RELEASED_CHART)
    key, run_id = release.key(), release.crawl()
    release.settle("upgrade", RAFT, flags="--reuse-values")
    release.members(3)
    assert release.key() == key
    release.wait_for_run(run_id, release.pod(2))


def test_upgrading_a_released_cluster_keeps_its_quorum(lab: Lab) -> None:
    release = Release(lab, "upgrade")
    release.settle("install", RAFT, {"image": {"tag": "released"}}, chart=RELEASED_CHART)
    members, stops = release.members(3), release.record_stops()
    # The second rollout stops pods that have the preStop hook.
    for tag in "ab":
        release.settle("upgrade", RAFT, {"image": {"tag": tag}})
        release.wait_for_image(tag, 0, 1, 2)
    assert stops == [(name, 2) for name in reversed(PODS)] * 2, stops
    assert release.members(3) == members


def test_a_broken_rollout_stops_at_one_member(lab: Lab) -> None:
    release = Release(lab, "broken")
    release.settle("install", RAFT)
    members, stops = release.members(3), release.record_stops()
    # With another CA, pod 2 runs but sees no leader. Then it also loses its membership.
    release.add_certificates("other")
    other = {"image": {"tag": "b"}, "raft": {"tlsSecret": "other"}}
    unjoined = {
        "image": {"tag": "a"},
        "env": [{"name": "MOCRA_RAFT__DATA_DIR", "value": "/var/lib/mocra/new"}],
    }
    for values in ([other], [other, unjoined]):
        release.helm("upgrade", RAFT, *values)
        release.wait_for_image(values[-1]["image"]["tag"], 2)
        pod = release.pod(2)
        wait_until("pod 2 to start", lambda pod=pod: pod.get("/ready") == 503)
        assert not any(pod.passes(pod.container["readinessProbe"]) for _ in range(3))
    release.helm("upgrade", RAFT, MISSING_IMAGE)
    release.wait_for_image("missing", 2)
    release.crawl()
    release.settle("upgrade", RAFT)
    assert {name for name, _ in stops} == {PODS[2]}, stops
    assert release.members(3) == members


def test_correcting_a_bad_image(lab: Lab) -> None:
    release = Release(lab, "image")

    def install_and_correct() -> dict[str, str]:
        release.helm("install", RAFT, MISSING_IMAGE)
        release.wait_for_image("missing", 0, 1, 2)
        release.settle("upgrade", RAFT)
        return release.members(3)

    members = install_and_correct()
    # The second time, the volumes hold a cluster whose members are all down.
    run("helm", "uninstall", "crawl", "--namespace", release.namespace)
    wait_until("the pods to go", lambda: not release.kubectl("get", "pods", "--output=name"), TIMEOUT, 1)
    assert install_and_correct() == members


def test_scaling_removes_members(lab: Lab) -> None:
    release = Release(lab, "scale")
    release.settle("install", RAFT)
    members, first = release.members(3), release.pod(0)
    # Two of three voters go at once, and one of them leads.
    release.mocra("cluster", "transfer", PODS[2])
    release.settle("upgrade", RAFT, {"replicas": 1})
    release.members(1)
    release.crawl()

    release.settle("upgrade", RAFT)
    grown = release.members(3)
    assert [grown[name] == members[name] for name in PODS] == [True, False, False]
    # No Job runs here.
    release.kubectl("scale", f"statefulset/{NAME}", "--replicas=2")
    release.members(2)
    assert release.pod(0) is first, "scaling restarted a pod"

    release.kubectl("scale", f"statefulset/{NAME}", "--replicas=0")
    wait_until("the pods to go", lambda: PODS[0] not in release.kubectl("get", "pods"), TIMEOUT, 1)
    release.kubectl("scale", f"statefulset/{NAME}", "--replicas=3")
    assert list(release.members(3).values())[:2] == list(grown.values())[:2]


def test_scaling_removes_a_member_that_is_down(lab: Lab) -> None:
    release = Release(lab, "down")
    release.settle("install", RAFT)
    release.members(3)
    release.helm("upgrade", RAFT, MISSING_IMAGE)
    release.wait_for_image("missing", 2)
    release.settle("upgrade", RAFT, {"replicas": 2})
    release.members(2)


def test_applying_the_template_again(lab: Lab) -> None:
    release = Release(lab, "apply")
    release.apply(RAFT)
    members, key, stops = release.members(3), release.key(), release.record_stops()
    release.apply(RAFT)
    assert not stops, stops
    release.apply(RAFT, {"image": {"tag": "b"}})
    release.wait_for_image("b", 0, 1, 2)
    assert (release.members(3), release.key()) == (members, key)
    assert len(key) == 64


def test_stateless_workers_on_nats(lab: Lab) -> None:
    release = Release(lab, "workers", name="my_shop")
    release.kubelet.dns.addresses["nats.workers.svc.cluster.local"] = GATEWAY
    command = [program("nats-server"), "-js", "-a", GATEWAY, "-m", "8222", "-sd", lab.directory / "nats"]
    server = subprocess.Popen([*command, "--user", "u", "--pass", "p", "-l", lab.directory / "nats.log"])
    lab.callback(server.kill)
    release.kubectl(
        "create", "secret", "generic", "nats", "--from-literal=username=u", "--from-literal=password=p"
    )
    workers = {"stateless": True, "nats": {"url": "nats://nats:4222", "userSecret": "nats"}}
    release.settle("install", workers, {"replicas": 2})
    assert [pod.is_ready for pod in release.kubelet.current().values()] == [True, True]
    assert not release.kubectl("get", "statefulsets,persistentvolumeclaims", "--output=name")

    # KEDA finds the backlog under these names in the server's monitoring data.
    keda = {"keda": {"enabled": True, "natsMonitoring": "nats:8222"}}
    objects = {thing["kind"]: thing for thing in yaml.safe_load_all(release.helm("template", workers, keda))}
    trigger = objects["ScaledObject"]["spec"]["triggers"][0]["metadata"]
    with urllib.request.urlopen(f"http://{GATEWAY}:8222/jsz?consumers=true") as response:
        accounts = {account["name"]: account for account in json.load(response)["account_details"]}
    streams = {stream["name"]: stream for stream in accounts[trigger["account"]]["stream_detail"]}
    assert [consumer["name"] for consumer in streams[trigger["stream"]]["consumer_detail"]] == [
        trigger["consumer"]
    ]

    release.helm("upgrade", workers, {"autoscaling": {"enabled": True}})
    target = release.kubectl("get", "hpa", NAME, "--output=jsonpath={.spec.scaleTargetRef.kind}")
    assert release.kubectl("get", target, NAME)

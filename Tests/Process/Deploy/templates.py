"""Renders the Helm chart with many values, and checks that its objects fit together. Needs helm in PATH."""

import json
import re
import subprocess
import tomllib
from collections.abc import Iterator
from pathlib import Path
from typing import Any

import pytest
import yaml

pytestmark = [pytest.mark.slow, pytest.mark.deploy]

CHART = Path(__file__).resolve().parents[3] / "deploy/helm/mocra"
Values = dict[str, Any]

RAFT = {"replicas": 3, "raft": {"enabled": True, "tlsSecret": "tls"}}
KAFKA = {
    "kafka": {"brokers": ["a:9092", "b.example:9092"], "tls": True, "caSecret": "ca", "saslSecret": "user"}
}
NATS = {"nats": {"url": "nats://a:4222", "tls": True, "caSecret": "ca", "tokenSecret": "token"}}
KEDA = {"keda": {"enabled": True}}
CPU = {"autoscaling": {"enabled": True}}
STATELESS = {"stateless": True}
OPTIONS = {
    "image": {"repository": "registry.example/mocra", "tag": "1.2.3"},
    "imagePullSecrets": [{"name": "registry"}],
    "existingSecret": "keys",
    "moduleSecrets": "modules",
    "env": [{"name": "https_proxy", "value": "http://proxy:3128"}],
    "storage": {"className": "fast"},
    "seccompProfile": {"type": "Localhost", "localhostProfile": "mocra.json"},
    "podSpec": {"nodeSelector": {"disk": "ssd"}, "serviceAccountName": "crawler"},
    "prometheus": {"enabled": True, "labels": {"release": "prometheus"}},
}
EXISTING = {("secret", name) for name in ("tls", "ca", "user", "token", "keys", "modules")}
EXISTING.add(("configmap", "kube-root-ca.crt"))


def helm_template(values: Values, release: str = "crawl") -> subprocess.CompletedProcess[str]:
    command = ["helm", "template", release, str(CHART), "--namespace", "shop", "--values", "-"]
    return subprocess.run(command, input=json.dumps(values), capture_output=True, text=True)


def references(value: Any) -> Iterator[tuple[str, str]]:
    for key, part in enumerate(value) if isinstance(value, list) else value.items():
        if key in ("configMap", "secret", "configMapKeyRef", "secretKeyRef"):
            yield key.lower().removesuffix("keyref"), part.get("secretName") or part["name"]
        elif isinstance(part, list | dict):
            yield from references(part)


def render(values: Values, release: str = "crawl") -> dict[str, Values]:
    """The objects by kind, after the checks that hold for all values."""
    done = helm_template(values, release)
    assert done.returncode == 0, f"{values}: {done.stderr}"
    things = list(filter(None, yaml.safe_load_all(done.stdout)))
    names = {(thing["kind"].lower(), thing["metadata"]["name"]) for thing in things}
    assert len(names) == len(things), "two objects have one name"
    for kind, name in names:
        # A label of a StatefulSet's pods has its name and 11 more characters.
        assert re.fullmatch("[a-z0-9][-a-z0-9]*[a-z0-9]", name), name
        assert len(name) <= (52 if kind == "statefulset" else 63), name
    assert set(references(things)) <= names | EXISTING

    objects = {thing["kind"]: thing for thing in things}
    [workload] = [thing["spec"] for thing in things if thing["kind"] in ("StatefulSet", "Deployment")]
    service, pod = objects["Service"], workload["template"]["spec"]
    [container] = pod["containers"]
    assert workload["selector"]["matchLabels"] == workload["template"]["metadata"]["labels"]
    assert workload["selector"]["matchLabels"] == service["spec"]["selector"]
    volumes = pod["volumes"] + [claim["metadata"] for claim in workload.get("volumeClaimTemplates", [])]
    assert {mount["name"] for mount in container["volumeMounts"]} == {volume["name"] for volume in volumes}
    writable = {mount["mountPath"] for mount in container["volumeMounts"] if not mount.get("readOnly")}
    assert writable == {"/var/lib/mocra", "/tmp"}
    assert {port["targetPort"] for port in service["spec"]["ports"]} == {
        p["name"] for p in container["ports"]
    }
    assert "modules" in tomllib.loads(objects["ConfigMap"]["data"]["mocra.toml"])
    if scaler := objects.get("ScaledObject") or objects.get("HorizontalPodAutoscaler"):
        target = scaler["spec"]["scaleTargetRef"]
        assert (target["kind"].lower(), target["name"]) in names
    assert ("replicas" in workload) == (scaler is None), "an autoscaler must own the replicas"
    return objects


def triggers(values: Values) -> list[Values]:
    found = render(values)["ScaledObject"]["spec"]["triggers"]
    assert all(isinstance(value, str) for trigger in found for value in trigger["metadata"].values())
    return found


def test_rendering_is_repeatable() -> None:
    for values in ({}, RAFT, {"keys": "k" * 32}):
        render(values)
        assert helm_template(values).stdout == helm_template(values).stdout


def test_all_options_with_the_longest_name() -> None:
    render(RAFT | NATS, "a" * 53)
    objects = render(OPTIONS | RAFT | KAFKA, "a" * 53)
    monitor, service = objects["ServiceMonitor"]["spec"], objects["Service"]
    assert monitor["selector"]["matchLabels"].items() <= service["metadata"]["labels"].items()
    assert monitor["endpoints"][0]["port"] in [port["name"] for port in service["spec"]["ports"]]
    assert objects["RoleBinding"]["subjects"][0]["name"] == "crawler"
    assert objects["PodDisruptionBudget"]["spec"]["selector"] == objects["StatefulSet"]["spec"]["selector"]
    assert "metadata" not in objects["Job"]["spec"]["template"], "a Job must not match the nodes' selector"


def test_manual_removal_needs_no_role_or_token() -> None:
    text = json.dumps(
        render(RAFT | {"raft": RAFT["raft"] | {"manualRemoval": True}, "existingSecret": "keys"})
    )
    assert "rbac" not in text and '"serviceAccountToken"' not in text


def test_numeric_tags() -> None:
    for tag in (20261229, 7, 1.5, "1.10"):
        pod = render({"image": {"tag": tag}})["StatefulSet"]["spec"]["template"]["spec"]
        assert pod["containers"][0]["image"] == f"mocra:{tag}"


def test_keda_on_kafka() -> None:
    objects = render(KEDA | KAFKA)
    [trigger] = triggers(KEDA | KAFKA)
    assert trigger["metadata"]["bootstrapServers"] == "a.shop.svc:9092,b.example:9092"
    assert (trigger["metadata"]["topic"], trigger["metadata"]["consumerGroup"]) == ("mocra.task", "mocra")
    assert trigger["authenticationRef"]["name"] == objects["TriggerAuthentication"]["metadata"]["name"]
    renamed = {"env": [{"name": "MOCRA_NAME", "value": "other"}]}
    assert triggers(KEDA | KAFKA | renamed)[0]["metadata"]["topic"] == "other.task"


def test_keda_on_nats() -> None:
    [trigger] = triggers(NATS | STATELESS | {"keda": {"enabled": True, "natsMonitoring": "nats:8222"}})
    assert trigger["type"] == "nats-jetstream"
    assert trigger["metadata"]["natsServerMonitoringEndpoint"] == "nats.shop.svc:8222"


def test_keda_on_unfinished_tasks() -> None:
    addresses = {
        "http://metrics:9090": "http://metrics.shop.svc:9090",
        "https://a.example/b": "https://a.example/b",
    }
    for broker, (address, qualified) in zip((KAFKA, NATS), addresses.items(), strict=True):
        [trigger] = triggers(broker | {"keda": {"enabled": True, "prometheusAddress": address}})
        assert trigger == {
            "type": "prometheus",
            "metadata": {
                "serverAddress": qualified,
                "query": 'sum(max by (partition) (mocra_queue_lag{namespace="shop",topic="mocra.task"}))',
                "threshold": "100",
                "ignoreNullValues": "false",
            },
        }


def test_scaling_on_cpu() -> None:
    assert {"Deployment", "HorizontalPodAutoscaler"} <= render(NATS | STATELESS | CPU).keys()
    assert "HorizontalPodAutoscaler" not in render(KAFKA | KEDA | CPU)
    assert [trigger["type"] for trigger in triggers(KAFKA | KEDA | CPU)] == ["kafka", "cpu"]


def test_refused_values() -> None:
    idle = {"keda": {"enabled": True, "prometheusAddress": "http://metrics", "minReplicas": 0}}
    for values, message in [
        ({"raft": {"enabled": True}}, "needs raft.tlsSecret"),
        (KAFKA | NATS, "not both"),
        ({"nats": NATS["nats"] | {"userSecret": "user"}}, "not both"),
        (KEDA | NATS, "needs keda.natsMonitoring"),
        (KAFKA | idle, "minReplicas of 1"),
        (KEDA | KAFKA | {"config": '[[modules]]\nname = "books"\n'}, "top-level name"),
        (KAFKA | CPU | {"resources": {"requests": None}}, "resources.requests.cpu"),
        ({"image": {"tag": 20261229120000123}}, "in quotes"),
        *[(mode, "needs kafka.brokers or nats.url") for mode in (KEDA, CPU, STATELESS)],
        *[(mode | KAFKA | RAFT, "excludes raft.enabled") for mode in (KEDA, CPU, STATELESS)],
    ]:
        done = helm_template(values)
        assert done.returncode != 0 and message in done.stderr, f"{values}: {done.stderr}"

"""A stand-in for the scheduler and the kubelet, which runs the pods of one namespace as local processes.

Each pod gets an address, its volumes and its environment. Its probes and preStop hook run, and its status
goes to the API server, so the real controllers drive every rollout. An image is the name of a mocra binary.
Left out: users, capabilities, seccomp, resource limits, liveness probes and updates of mounted files.
"""

import base64
import contextlib
import datetime
import http.client
import itertools
import os
import re
import signal
import subprocess
import threading
import time
import traceback
from collections.abc import Callable
from pathlib import Path
from typing import Any

from Deploy.cluster_dns import ClusterDNS, resolver_configuration
from Deploy.control_plane import BRIDGE, SUBNET, ControlPlane, run

PROBE_INTERVAL = 2
# What deploy/Dockerfile sets.
IMAGE_COMMAND = ["mocra", "run", "/etc/mocra/mocra.toml"]
IMAGE_ENVIRONMENT = {"MOCRA_API__BIND": "0.0.0.0"}
host_numbers = itertools.cycle(range(2, 255))


class Missing(Exception):
    """A Secret, a ConfigMap or one of their keys does not exist yet."""


class Pod:
    def __init__(self, kubelet: "Kubelet", document: dict[str, Any]) -> None:
        self.kubelet, self.metadata, self.spec = kubelet, document["metadata"], document["spec"]
        self.name, [self.container] = self.metadata["name"], self.spec["containers"]
        self.path = f"{kubelet.path}/pods/{self.name}"
        self.number = next(host_numbers)
        self.address = f"{SUBNET}.{self.number}"
        self.directory = kubelet.directory / f"{self.name}.{self.number}"
        self.deleted = threading.Event()
        self.process: subprocess.Popen[bytes] | None = None
        self.is_ready = False
        self.thread = threading.Thread(target=self.live, daemon=True)

    def live(self) -> None:
        request = self.kubelet.plane.request
        try:
            binding = {"metadata": {"name": self.name}, "target": {"name": "stand-in"}}
            if "deletionTimestamp" not in self.metadata:
                request("POST", f"{self.path}/binding", binding)
            with contextlib.ExitStack() as stack:
                if self.prepare():
                    self.start_sandbox(stack)
                    self.run_container()
            self.deleted.wait()
            if not self.kubelet.is_closed:
                options = {"gracePeriodSeconds": 0, "preconditions": {"uid": self.metadata["uid"]}}
                request("DELETE", self.path, options)
        except Exception:
            self.kubelet.errors.append(f"{self.name}: {traceback.format_exc()}")

    def report(self, phase: str, is_ready: bool = False) -> None:
        self.is_ready = is_ready
        now = datetime.datetime.now(datetime.UTC).strftime("%Y-%m-%dT%H:%M:%SZ")
        condition = {"type": "Ready", "status": str(is_ready), "lastTransitionTime": now}
        status = {"phase": phase, "conditions": [condition]}
        self.kubelet.plane.request("PATCH", f"{self.path}/status", {"status": status})

    def prepare(self) -> bool:
        """Waits for the pod's files and variables. False if it is deleted first."""
        while not self.deleted.is_set():
            try:
                self.mounts = {m["mountPath"]: self.volume(m["name"]) for m in self.container["volumeMounts"]}
                self.environment = self.variables()
                return True
            except Missing:
                self.deleted.wait(1)
        return False

    def volume(self, name: str) -> Path:
        [volume] = [volume for volume in self.spec["volumes"] if volume["name"] == name]
        claim = volume.get("persistentVolumeClaim", {}).get("claimName")
        directory = self.kubelet.directory / claim if claim else self.directory / name
        directory.mkdir(parents=True, exist_ok=True)
        files = volume.get("projected") or volume.get("secret") or {"sources": []}
        for source in files["sources"] if "sources" in files else [{"secret": {"name": files["secretName"]}}]:
            for file, text in self.projected_files(source).items():
                (directory / file).write_text(text)
                (directory / file).chmod(files["defaultMode"])
        return directory

    def projected_files(self, source: dict[str, Any]) -> dict[str, str]:
        [(kind, reference)] = source.items()
        if kind == "serviceAccountToken":
            path = f"{self.kubelet.path}/serviceaccounts/{self.spec['serviceAccountName']}/token"
            return {reference["path"]: self.kubelet.plane.request("POST", path, {})["status"]["token"]}
        items = reference.get("items")
        data = self.kubelet.data(kind, reference["name"], *[item["key"] for item in items or []])
        return {item["path"]: data[item["key"]] for item in items} if items else data

    def variables(self) -> dict[str, str]:
        values = {"PATH": f"{self.directory}/bin:/usr/bin:/bin", **IMAGE_ENVIRONMENT}
        for entry in self.container["env"]:
            if "valueFrom" not in entry:
                value = re.sub(r"\$\((\w+)\)", lambda name: values[name[1]], entry["value"])
            elif entry["valueFrom"].get("fieldRef", {}).get("fieldPath") == "metadata.name":
                value = self.name
            else:
                [(kind, reference)] = entry["valueFrom"].items()
                key = reference["key"]
                value = self.kubelet.data(kind.removesuffix("KeyRef"), reference["name"], key)[key]
            values[entry["name"]] = value
        return values

    def start_sandbox(self, stack: contextlib.ExitStack) -> None:
        kinds, pipe = ["--net", "--mount", "--uts"], subprocess.PIPE
        command = ["unshare", *kinds, "sh", "-c", "echo; read -r _"]
        holder = stack.enter_context(subprocess.Popen(command, stdin=pipe, stdout=pipe))
        holder.stdout.readline()
        self.prefix = ["nsenter", *kinds, f"--target={holder.pid}"]
        link = f"pod{self.number}"
        run("ip", "link", "add", link, "type", "veth", "peer", "name", "eth0", "netns", holder.pid)
        stack.callback(run, "ip", "link", "delete", link)
        run("ip", "link", "set", link, "master", BRIDGE, "up")
        etc = self.directory / "etc"
        (etc / "mocra").mkdir(parents=True)
        (etc / "resolv.conf").write_text(resolver_configuration(self.kubelet.namespace))
        script = f"""
            ip link set lo up; ip address add {self.address}/24 dev eth0; ip link set eth0 up
            hostname {self.name}
            mount -t overlay overlay -o lowerdir={etc}:/etc /etc
            mount -t tmpfs tmpfs /var/lib; mkdir /var/lib/mocra
        """
        # The test's own files, and so the sources of the other mounts, may be below /tmp.
        mounts = {target: source for target, source in self.mounts.items() if target != "/tmp"}
        script += "".join(f"mount --bind {source} {target}\n" for target, source in mounts.items())
        run(*self.prefix, "sh", "-ec", script)
        if subdomain := self.spec.get("subdomain"):
            host = f"{self.name}.{subdomain}.{self.kubelet.namespace}.svc.cluster.local"
            self.kubelet.dns.addresses[host] = self.address
            stack.callback(self.kubelet.dns.addresses.pop, host)

    def run_container(self) -> None:
        binary = self.kubelet.images.get(self.container["image"])
        if not binary:
            self.report("Pending")
            self.deleted.wait()
            return self.report("Failed")
        (self.directory / "bin").mkdir()
        (self.directory / "bin/mocra").symlink_to(binary)
        while not self.deleted.is_set():
            command = self.container.get("command", IMAGE_COMMAND) + self.container.get("args", [])
            self.process = self.spawn(command)
            self.report("Running")
            self.probe_until_exit()
            if self.process.poll() is None:
                self.stop()
            elif self.process.returncode == 0 and self.spec["restartPolicy"] == "OnFailure":
                return self.report("Succeeded")
            self.report("Running")
            self.deleted.wait(3)
        self.report("Failed")

    def spawn(self, command: list[str]) -> subprocess.Popen[bytes]:
        variables = [f"{name}={value}" for name, value in self.environment.items()]
        with open(self.directory / "log", "ab") as log:
            command = [*self.prefix, "env", "-i", *variables, *command]
            streams = {"stdin": subprocess.DEVNULL, "stdout": log, "stderr": log}
            return subprocess.Popen(command, start_new_session=True, **streams)

    def finish(self, process: subprocess.Popen[bytes], timeout: float) -> int:
        try:
            return process.wait(max(0, timeout))
        except subprocess.TimeoutExpired:
            os.killpg(process.pid, signal.SIGKILL)
            return process.wait()

    def probe_until_exit(self) -> None:
        has_started, failures = False, 0
        readiness = self.container.get("readinessProbe")
        while not self.deleted.wait(PROBE_INTERVAL) and self.process.poll() is None:
            has_started = has_started or bool(readiness and self.passes(self.container["startupProbe"]))
            if has_started:
                failures = 0 if self.passes(readiness) else failures + 1
                is_ready = failures == 0 or (self.is_ready and failures < readiness["failureThreshold"])
                if is_ready != self.is_ready:
                    self.report("Running", is_ready)

    def passes(self, probe: dict[str, Any]) -> bool:
        if "exec" in probe:
            return self.finish(self.spawn(probe["exec"]["command"]), probe["timeoutSeconds"]) == 0
        return self.get(probe["httpGet"]["path"], probe["timeoutSeconds"]) == 200

    def get(self, path: str, timeout: float = 10) -> int | None:
        """The status of a request to the node's API."""
        with contextlib.closing(http.client.HTTPConnection(self.address, 8080, timeout)) as connection:
            with contextlib.suppress(OSError, http.client.HTTPException):
                connection.request("GET", path)
                return connection.getresponse().status
        return None

    def stop(self) -> None:
        deadline = time.monotonic()
        if not self.kubelet.is_closed:
            deadline += self.spec["terminationGracePeriodSeconds"]
            self.kubelet.on_stop(self)
            if hook := self.container.get("lifecycle", {}).get("preStop"):
                self.finish(self.spawn(hook["exec"]["command"]), deadline - time.monotonic())
        self.process.terminate()
        self.finish(self.process, deadline - time.monotonic())

    def execute(self, *command: str) -> str:
        """Like `kubectl exec`."""
        assert self.process and self.process.poll() is None, f"{self.name} is not running"
        variables = [f"{name}={value}" for name, value in self.environment.items()]
        return run(*self.prefix, "env", "-i", *variables, *command)


class Kubelet:
    def __init__(self, plane: ControlPlane, dns: ClusterDNS, namespace: str, directory: Path) -> None:
        self.plane, self.dns, self.namespace, self.directory = plane, dns, namespace, directory
        self.path = f"/api/v1/namespaces/{namespace}"
        # Any other image cannot be pulled.
        self.images: dict[str, str] = {}
        self.pods: dict[str, Pod] = {}
        self.errors: list[str] = []
        self.on_stop: Callable[[Pod], None] = lambda _: None
        self.is_closed = False
        self.thread = threading.Thread(target=self.watch, daemon=True)
        self.thread.start()

    def watch(self) -> None:
        while not self.is_closed:
            documents = {
                p["metadata"]["uid"]: p for p in self.plane.request("GET", f"{self.path}/pods")["items"]
            }
            for uid, document in documents.items():
                if uid not in self.pods:
                    self.pods[uid] = Pod(self, document)
                    self.pods[uid].thread.start()
            for uid, pod in self.pods.items():
                if uid not in documents or "deletionTimestamp" in documents[uid]["metadata"]:
                    pod.deleted.set()
            time.sleep(0.5)

    def data(self, kind: str, name: str, *required: str) -> dict[str, str]:
        document = self.plane.request("GET", f"{self.path}/{kind.lower()}s/{name}")
        if document is None or not set(required) <= (data := document.get("data", {})).keys():
            raise Missing(name)
        return {
            key: base64.b64decode(text).decode() if kind == "secret" else text for key, text in data.items()
        }

    def current(self) -> dict[str, Pod]:
        """The pods that are not deleted, by name."""
        return {pod.name: pod for pod in list(self.pods.values()) if not pod.deleted.is_set()}

    def close(self) -> None:
        self.is_closed = True
        self.thread.join()
        for pod in self.pods.values():
            pod.deleted.set()
        for pod in self.pods.values():
            pod.thread.join()

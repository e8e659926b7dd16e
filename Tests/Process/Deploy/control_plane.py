"""etcd, kube-apiserver and kube-controller-manager, on a bridge in the test's own network namespace."""

import http.client
import json
import os
import secrets
import shutil
import ssl
import subprocess
from contextlib import ExitStack
from pathlib import Path
from typing import Any

from harness import Skip, wait_until

SUBNET = "10.79.0"
GATEWAY = f"{SUBNET}.1"
BRIDGE = "pods"
TOOLS = ["etcd", "kube-apiserver", "kube-controller-manager", "kubectl", "helm", "ip", "nsenter", "openssl"]
CONTROLLERS = [
    *["statefulset", "deployment", "replicaset", "job", "disruption", "garbagecollector"],
    *["serviceaccount", "root-ca-cert-publisher", "clusterrole-aggregation"],
]


def run(*command: Any, input: str | None = None) -> str:
    done = subprocess.run(list(map(str, command)), input=input, capture_output=True, text=True, timeout=400)
    assert done.returncode == 0, f"{' '.join(map(str, command))}: {done.stdout}{done.stderr}"
    return done.stdout


class ControlPlane:
    """`request` acts as the cluster's administrator. Helm and kubectl act as the user `operator`."""

    def __init__(self, directory: Path, stack: ExitStack) -> None:
        if missing := [tool for tool in TOOLS if not shutil.which(tool)]:
            raise Skip(f"there is no {', '.join(missing)}")
        if os.getpid() != 1:
            raise Skip("it needs namespaces of its own, which scripts/check-deploy creates")
        self.directory, self.stack = directory, stack
        self.tokens = {user: secrets.token_hex(16) for user in ("admin", "operator")}
        self.certificate = directory / "apiserver.crt"
        script = f"link set lo up\nlink add {BRIDGE} type bridge\naddress add {GATEWAY}/24 dev {BRIDGE}\n"
        run("ip", "-batch", "-", input=f"{script}link set {BRIDGE} up\n")
        self.start("etcd", f"--data-dir={directory}/etcd")
        self.start_api_server()
        self.start(
            "kube-controller-manager",
            f"--kubeconfig={self.kubeconfig('admin')}",
            f"--controllers={','.join(CONTROLLERS)}",
            f"--root-ca-file={self.certificate}",
            *["--leader-elect=false", "--secure-port=0"],
        )
        os.environ["KUBECONFIG"] = str(self.kubeconfig("operator"))
        role = "/apis/rbac.authorization.k8s.io/v1/clusterroles/admin"
        wait_until("the controllers", lambda: "rolebindings" in str(self.request("GET", role)), 120, 0.5)

    def start(self, *command: str) -> None:
        with open(self.directory / f"{command[0]}.log", "w") as log:
            process = subprocess.Popen(command, stdout=log, stderr=log)
        self.stack.enter_context(process)
        self.stack.callback(process.kill)

    def start_api_server(self) -> None:
        key, users = self.directory / "accounts.key", self.directory / "users.csv"
        run("openssl", "genrsa", "-out", key, "2048")
        users.write_text("{admin},admin,1,system:masters\n{operator},operator,2\n".format(**self.tokens))
        self.start(
            "kube-apiserver",
            *["--etcd-servers=http://127.0.0.1:2379", f"--cert-dir={self.directory}", "--secure-port=443"],
            *[f"--bind-address={GATEWAY}", f"--advertise-address={GATEWAY}"],
            *[f"--token-auth-file={users}", "--authorization-mode=RBAC"],
            *[f"--service-account-key-file={key}", f"--service-account-signing-key-file={key}"],
            "--service-account-issuer=https://kubernetes.default.svc",
            "--service-cluster-ip-range=10.80.0.0/24",
        )

        def is_ready() -> bool:
            try:
                self.context = ssl.create_default_context(cafile=self.certificate)
                return self.request("GET", "/readyz") == "ok"
            except OSError:
                return False

        wait_until("kube-apiserver", is_ready, 180, 1)

    def kubeconfig(self, user: str) -> Path:
        cluster = {"server": f"https://{GATEWAY}", "certificate-authority": str(self.certificate)}
        config = {
            "clusters": [{"name": "test", "cluster": cluster}],
            "users": [{"name": "test", "user": {"token": self.tokens[user]}}],
            "contexts": [{"name": "test", "context": {"cluster": "test", "user": "test"}}],
            "current-context": "test",
        }
        path = self.directory / f"{user}.kubeconfig"
        path.touch(0o600)
        path.write_text(json.dumps(config))
        return path

    def request(self, method: str, path: str, body: Any = None) -> Any:
        """The response's body, or None if the object does not exist."""
        kind = "application/merge-patch+json" if method == "PATCH" else "application/json"
        headers = {"Authorization": f"Bearer {self.tokens['admin']}", "Content-Type": kind}
        connection = http.client.HTTPSConnection(GATEWAY, context=self.context, timeout=60)
        try:
            connection.request(method, path, None if body is None else json.dumps(body), headers)
            response = connection.getresponse()
            text = response.read().decode()
        finally:
            connection.close()
        if response.status == 404:
            return None
        assert response.status < 300, f"{method} {path}: {text}"
        return json.loads(text) if text.startswith("{") else text

    def add_namespace(self, name: str) -> None:
        """Creates a namespace under the restricted Pod Security Standard, with `operator` as its admin."""
        labels = {"pod-security.kubernetes.io/enforce": "restricted"}
        self.request("POST", "/api/v1/namespaces", {"metadata": {"name": name, "labels": labels}})
        binding = {
            "metadata": {"name": "operator"},
            "roleRef": {"kind": "ClusterRole", "name": "admin"},
            "subjects": [{"kind": "User", "name": "operator"}],
        }
        self.request("POST", f"/apis/rbac.authorization.k8s.io/v1/namespaces/{name}/rolebindings", binding)

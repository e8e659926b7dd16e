"""Configuration checks, certificates, probes, counters, logs and traces, as an operator meets them."""

import contextlib
import http.client
import http.server
import json
import re
import signal
import socket
import ssl
import subprocess
import time
from pathlib import Path

from harness import (
    KEY,
    RAFT_CONFIG,
    Cluster,
    Config,
    Lab,
    Node,
    free_port,
    merged,
    site_module,
    toml,
    wait_until,
)
from Queues.brokers import NATS
from serving import Reply, Request

WRONG_USE = 2
EXPIRY = "mocra_certificate_expiry_timestamp_seconds"


def series(text: str, name: str) -> float:
    """The value of one series, such as `mocra_runs{state="failed"}`."""
    found = re.search(rf"^{re.escape(name)} (\S+)$", text, re.MULTILINE)
    assert found, f"no series {name}"
    return float(found[1])


def write(path: Path, config: Config) -> Path:
    path.write_text("".join(f"{key} = {toml(value)}\n" for key, value in config.items()))
    return path


def idle_node(lab: Lab, config: Config | None = None, prefix: tuple[str, ...] = ()) -> Node:
    return lab.node(
        "n", merged({"modules": [site_module("pages", lab.origin().url(1))]}, config), prefix=prefix
    )


def make_certificate(base: Path, days: int, *extensions: str) -> None:
    """Writes a self-signed BASE.pem and BASE.key."""
    command = ["openssl", "req", "-x509", "-newkey", "ec", "-pkeyopt", "ec_paramgen_curve:P-256", "-nodes"]
    command += [
        "-subj",
        f"/CN={base.name}",
        "-days",
        str(days),
        "-keyout",
        f"{base}.key",
        "-out",
        f"{base}.pem",
    ]
    subprocess.run(command + [f"-addext={e}" for e in extensions], check=True, capture_output=True)


def test_config_check_refuses_what_run_refuses(lab: Lab) -> None:
    node, missing = idle_node(lab), lab.directory / "missing"
    raft = {"addr": f"127.0.0.1:{free_port()}"}
    pem = {"tls_cert": missing, "tls_key": missing}
    kafka = {"brokers": [f"127.0.0.1:{free_port()}"], "properties": {"no.such.property": "1"}}
    cases: list[tuple[Config, str]] = [
        ({"name": None}, "needs a name"),
        ({"api": {"port": None}}, "the API has no port"),
        ({"api": {"api_key_file": missing}}, "api.api_key_file"),
        ({"api": pem}, "api.tls_cert"),
        ({"channel_config": {"backend": "memory"}}, "always persists"),
        ({"channel_config": {"kafka": kafka}}, "no.such.property"),
        ({"telemetry": {"metrics_bind": "nowhere"}}, "telemetry.metrics_bind"),
        ({"telemetry": {"otlp_endpoint": "nowhere"}}, "telemetry.otlp_endpoint"),
        ({"logger": {"outputs": [{"type": "file", "path": missing / "log"}]}}, "logger.outputs"),
        ({"raft": {**raft, **pem, "tls_ca": missing}}, "raft.tls_cert"),
        ({"node": {"data_dir": lab.directory / "mocra.toml" / "data"}}, "mocra.toml/data"),
    ]
    for change, message in cases:
        path = write(lab.directory / "mocra.toml", merged(node.config, change))
        checked, ran = lab.mocra("config", "check", path, check=False), lab.mocra("run", path, check=False)
        assert checked.returncode == WRONG_USE and message in checked.stderr, (change, checked)
        assert ran.returncode != 0 and message in ran.stderr, (change, ran)

    log, data = lab.directory / "node.log", lab.directory / "new" / "data"
    change = {
        "logger": {"outputs": [{"type": "file", "path": log}]},
        "node": {"data_dir": data},
        "modules": None,
    }
    path = write(lab.directory / "mocra.toml", merged(node.config, change, {"name": None}))
    lab.mocra("config", "check", path, "--embedded", "--set", "name=shop")
    assert "no module is declared" in lab.mocra("config", "check", path, "--set", "name=shop").stderr
    assert not log.exists() and not data.parent.exists(), "the check wrote files"
    crawl = write(lab.directory / "crawl.toml", {"modules": node.config["modules"]})
    assert "for mocra crawl" in lab.mocra("config", "check", crawl).stdout


def test_the_cli_presents_a_client_certificate(lab: Lab) -> None:
    server, client, keys = lab.directory / "server", lab.directory / "client", lab.directory / "keys"
    make_certificate(server, 10, "subjectAltName=IP:127.0.0.1")
    make_certificate(client, 100)
    keys.write_text(KEY)
    api = {"tls_cert": f"{server}.pem", "tls_key": f"{server}.key", "tls_client_ca": f"{client}.pem"}
    raft = {"raft": {"addr": f"127.0.0.1:{free_port()}"}}
    node = idle_node(lab, merged({"api": {**api, "require_client_cert": True}}, RAFT_CONFIG, raft))
    node.start(wait=False)
    wait_until("the node", lambda: "has started" in node.log)
    assert "api.tls_cert expires in 9 days" in node.log

    status = ["cluster", "status", "--api", f"https://127.0.0.1:{node.port}", "--key-file", keys]
    status += ["--ca-file", f"{server}.pem"]
    assert lab.mocra(*status, check=False).returncode == 1
    assert "together" in lab.mocra(*status, "--client-cert", f"{client}.pem", check=False).stderr
    shown = lab.mocra(*status, "--client-cert", f"{client}.pem", "--client-key", f"{client}.key").stdout
    assert "warning  api.tls_cert expires in 9 days" in shown and "tls_client_ca" not in shown, shown

    def days_left(key: str) -> int:
        context = ssl.create_default_context(cafile=f"{server}.pem")
        context.load_cert_chain(f"{client}.pem", f"{client}.key")
        with contextlib.closing(http.client.HTTPSConnection("127.0.0.1", node.port, context=context)) as api:
            api.request("GET", "/metrics")
            expiry = series(api.getresponse().read().decode(), f'{EXPIRY}{{key="{key}"}}')
        return round((expiry - time.time()) / 86_400)

    assert (days_left("api.tls_cert"), days_left("api.tls_client_ca")) == (10, 100)
    make_certificate(server, 50, "subjectAltName=IP:127.0.0.1")
    node.signal(signal.SIGHUP)
    wait_until("the reload", lambda: "configuration reloaded" in node.log)
    assert days_left("api.tls_cert") == 50


def test_an_expiring_ca_is_reported_and_peers_are_pinged(lab: Lab) -> None:
    cluster = Cluster(lab, {"modules": [site_module("pages", lab.origin().url(1))]}, tls=True)
    assert cluster.certificates
    make_certificate(cluster.certificates / "ca", 3)
    issued = lab.mocra("cluster", "certs", "--dir", cluster.certificates, "--cluster", "test", "spare")
    assert "ca.pem expires in 2 days" in issued.stderr or "ca.pem expires in 3 days" in issued.stderr
    running, stopped = cluster.add().start(), cluster.add()
    wait_until(
        "a warning", lambda: "raft.tls_ca expires in 2 days" in running.cli("cluster", "status").stdout
    )
    metrics = running.get("/metrics")
    assert round((series(metrics, f'{EXPIRY}{{key="raft.tls_ca"}}') - time.time()) / 86_400) == 3
    assert series(metrics, f'{EXPIRY}{{key="raft.tls_cert"}}') > time.time() + 800 * 86_400

    config = write(lab.directory / "stopped.toml", stopped.config)
    assert re.fullmatch(r"\S+ n1 [\d.]+ ms\n", lab.mocra("cluster", "ping", "--config", config).stdout)
    assert "refused" not in running.log and len(running.status()["nodes"]) == 1
    peers = f"{running.raft_address},{stopped.raft_address}"
    both = lab.mocra("cluster", "ping", "--config", config, "--peers", peers, "--json", check=False)
    assert both.returncode == 1 and [n["reachable"] for n in json.loads(both.stdout)["nodes"]] == [
        True,
        False,
    ]
    plain = lab.mocra("cluster", "ping", "--peers", running.raft_address, check=False)
    assert plain.returncode == 1 and "--config" in plain.stdout, plain
    other = write(lab.directory / "other.toml", merged(stopped.config, {"name": "other"}))
    assert 'cluster "test"' in lab.mocra("cluster", "ping", "--config", other, check=False).stdout
    assert lab.mocra("cluster", "ping", "--peers", "no-port", check=False).returncode == WRONG_USE


def test_ready_reflects_disk_and_memory(lab: Lab) -> None:
    node = idle_node(lab, {"store": {"disk_reserve": 1 << 40}, "limits": {"memory_reserve": 1 << 50}}).start()
    wait_until("the warm-up", lambda: node.request("GET", "/ready").body["status"] == "not_ready")
    ready = node.request("GET", "/ready")
    failed = {name for name, check in ready.body["checks"].items() if check["status"] != "ok"}
    assert (ready.status, failed) == (503, {"disk_space", "memory"}), ready.body
    node.configure({"store": {"disk_reserve": 0}, "limits": {"memory_reserve": 1}})
    write(node.directory / "mocra.toml", node.config)
    node.post("/control/reload")
    wait_until("readiness", lambda: node.get("/ready"))


def test_api_limits_are_counted(lab: Lab) -> None:
    # 256 descriptors allow 64 connections.
    limits = {"api": {"rate_limit": 20}, "event_bus": {"concurrency": 1}}
    node = idle_node(lab, limits, ("prlimit", "--nofile=256", "--")).start()

    def connect(stack: contextlib.ExitStack) -> socket.socket:
        return stack.enter_context(socket.create_connection((node.host, node.port), timeout=30))

    def send(connection: socket.socket, head: str) -> bytes:
        connection.sendall(f"{head}\r\nHost: node\r\nAuthorization: Bearer {KEY}\r\n\r\n".encode())
        return connection.recv(100)

    def enforced(limit: str) -> float:
        return series(node.get("/metrics"), f'mocra_api_limits_enforced_total{{limit="{limit}"}}')

    assert node.get("/health")["components"]["api"]["status"] == "up"
    with contextlib.ExitStack() as stack:
        for _ in range(50):
            connect(stack)
        wait_until("a degraded API", lambda: node.get("/health")["components"]["api"]["status"] == "degraded")
        assert enforced("connections") == 0
        for _ in range(10):
            connect(stack)
        wait_until("idle connections to be closed", lambda: enforced("connections"))
    wait_until("a healthy API", lambda: node.get("/health")["status"] == "up")
    assert (node.metric("mocra_api_connections_accepted_total") or 0) > 60

    with contextlib.ExitStack() as stack:
        assert b" 200 " in send(connect(stack), "GET /events HTTP/1.1")
        assert b" 429 " in send(connect(stack), "GET /events HTTP/1.1")
        assert b" 413 " in send(connect(stack), "POST /tasks/dispatch HTTP/1.1\r\nContent-Length: 2000000")
        with contextlib.suppress(OSError):
            send(connect(stack), "GET /live HTTP/1.1\r\nX-Long: " + "x" * 100_000)
    assert [enforced(limit) for limit in ("event_streams", "body_size", "header_size")] == [1, 1, 1]
    wait_until("a 429", lambda: node.request("GET", "/status").status == 429, interval=0)
    assert enforced("rate_limit") == 1


def test_task_limits_are_counted(lab: Lab) -> None:
    nats, origin = NATS(lab), lab.origin()
    config = {"modules": [site_module("pages", origin.url(1, pages=2))], "sinks": None}
    config["channel_config"] = {"nats": {"max_inflight_per_partition": 1}, "nack_max_retries": 0}
    node = lab.node("n", merged(nats.config, config)).start()
    wait_until("readiness", lambda: node.get("/ready"))

    def enforced(limit: str) -> float:
        return series(node.get("/metrics"), f'mocra_broker_limits_enforced_total{{limit="{limit}"}}')

    origin.hold("site")
    nats.publish([b'{"module": "pages"}', b" " * 950_000, b'{"module": "unknown"}'])
    wait_until("a full partition", lambda: enforced("max_inflight_per_partition"))
    origin.release("site")
    wait_until("two dead letters", lambda: node.metric("mocra_dlq_total") == 2)
    assert (enforced("task_size"), enforced("nack_max_retries")) == (1, 1)


def test_a_page_dead_letter_names_its_settings(lab: Lab) -> None:
    origin = lab.origin()
    origin.broken.add(origin.url(1, pages=5, page=4))
    node = lab.node("n", {"modules": [site_module("pages", origin.url(1, pages=5))]}).start()
    entry = {"settings": {"crawler.request_max_retries": 0}}
    node.call("PUT", "/config/modules/pages", entry)
    node.call("PUT", "/config/profiles/strict", {**entry, "module": "pages"})
    node.wait_for_run(node.dispatch("pages"))
    [letter] = node.get("/dlq/messages")["messages"]
    assert (letter["configuration_version"], letter["profile_version"]) == (1, 2), letter
    assert (node.metric("mocra_store_records_written_total") or 0) >= 5
    assert 1 <= (node.metric("mocra_sink_checkpoints_total") or 0) <= 4


def test_log_levels_and_formats(lab: Lab) -> None:
    def log(level: str, style: str) -> str:
        node = idle_node(lab, {"logger": {"level": level, "format": style}}).start()
        node.wait_for_run(node.dispatch("pages"))
        node.kill()
        return node.log

    compact = log("trace", "compact")
    assert re.search(r"^\d\d:\d\d:\d\d T API request: POST /tasks/dispatch 202$", compact, re.MULTILINE), (
        compact
    )
    pretty = log("debug", "pretty")
    assert re.search(r"Z INFO    run \S+ started\n(    \w+: .*\n)*    module: pages\n", pretty), pretty
    assert "API request" not in pretty and " info " not in log("warn", "text")


def collector(lab: Lab, spans: list[Config]) -> str:
    def collect(request: Request) -> Reply:
        export = json.loads(request.body)
        spans.extend(s for r in export["resourceSpans"] for c in r["scopeSpans"] for s in c["spans"])
        return Reply(type=None)

    return lab.serve(collect, keep_alive=False).base_url


def test_traces(lab: Lab) -> None:
    def trace(pages: int, ratio: float, config: Config, **environment: str) -> list[Config]:
        spans: list[Config] = []
        telemetry = {"otlp_endpoint": collector(lab, spans), "sample_ratio": ratio}
        module = site_module("pages", lab.origin().url(1, pages=pages))
        node = lab.node("n", merged({"modules": [module], "telemetry": telemetry}, config))
        node.environment = environment
        node.wait_for_run(node.start().dispatch("pages"))
        node.stop()
        return spans

    def urls(spans: list[Config], name: str) -> list[str]:
        attributes = [a for span in spans if span["name"] == name for a in span["attributes"]]
        return sorted(a["value"]["stringValue"] for a in attributes if a["key"] == "url.full")

    spans = trace(
        3, 1, merged(RAFT_CONFIG, {"raft": {"addr": f"127.0.0.1:{free_port()}"}}), OTEL_ENABLED="true"
    )
    [run] = [span for span in spans if span["name"] == "run"]
    children = {span["name"] for span in spans if span.get("parentSpanId") == run["spanId"]}
    assert children == {"fetch", "parse", "commit", "sink.commit"}, children
    assert len(urls(spans, "commit")) == 3 and "raft.propose" in {span["name"] for span in spans}
    spans = trace(60, 0.5, {})
    assert urls(spans, "fetch") == urls(spans, "parse") == urls(spans, "commit")
    assert 0 < len(urls(spans, "fetch")) < 60
    assert not trace(1, 1, {}, OTEL_ENABLED="false")
    assert not trace(1, 1, {}, OTEL_ENABLED="true", OTEL_SDK_DISABLED="TRUE")

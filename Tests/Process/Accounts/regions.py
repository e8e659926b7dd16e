"""Two regions of one node each."""

import json
import socket
from typing import Any

from Accounts.support import (
    Client,
    Cluster,
    Config,
    Lab,
    Node,
    base_config,
    refusal,
    start,
    start_error,
    wait_until,
    write_directory,
)
from serving import Reply, Request


def two_regions(lab: Lab) -> tuple[Node, Node, Config]:
    """Not yet started. `acme` lives in eu, and `zeta` in us."""
    eu, us = (lab.node(name, base_config(lab)) for name in ("eu", "us"))
    regions = {
        "eu": {"api": [eu.api], "accounts": ["acme", "free-eu-*", "free-1"]},
        "us": {"api": us.api + "/", "accounts": ["zeta", "free-*"]},
    }
    for node in (eu, us):
        path = write_directory(lab, regions, f"{node.name}.toml")
        node.configure({"node": {"region": node.name, "region_directory": path}})
    return eu, us, regions


def serve(lab: Lab, replies: dict[str, tuple[int, Config, Any]]) -> tuple[str, list[str]]:
    """A server with fixed responses by path. Returns its address and the paths that were requested."""
    requested: list[str] = []

    def respond(request: Request) -> Reply:
        requested.append(request.path)
        status, headers, value = replies[request.path]
        return Reply(json.dumps(value), None, status, headers)

    return lab.serve(respond, keep_alive=False).base_url, requested


def test_regions_route_and_report(lab: Lab) -> None:
    (eu, us, _), origin = two_regions(lab), lab.origin()
    start(eu), start(us)
    zeta, url = Client(eu, "zeta"), origin.url(1, "foreignmarker", 3)
    for method, path, body in (
        ("POST", "/tasks/dispatch", {"module": "pages", "seeds": [url]}),
        ("POST", "/v2/scrape", {"url": url}),
        ("POST", "/v2/crawl?account=zeta", {"url": url}),
        ("PUT", "/cache/cursor", {"value": url}),
    ):
        response = zeta.request(method, path, body)
        assert refusal(response) == (307, "wrong_region") and response.headers["Location"] == us.api + path
    assert not origin.log and not eu.runs()
    done = zeta.cli(lab, "dispatch", "pages", "--seed", url)
    assert done.returncode == 0 and us.api in done.stderr, done.stderr
    assert us.wait_for_run(done.stdout.strip())["account"] == "zeta" and not eu.runs()
    files = [path for path in eu.directory.rglob("*") if path.is_file()]
    assert not [path for path in files if b"foreignmarker" in path.read_bytes()]

    for account, status in {"free-2": 307, "free-1": 202, "free-eu-2": 202, "unlisted": 202, "": 202}.items():
        body = {"module": "pages", "account": account, "seeds": [origin.url(1)]}
        response = eu.request("POST", "/tasks/dispatch", body)
        assert response.status == status, account
        if status == 202:
            eu.wait_for_run(response.body["run_id"])
    report = json.loads(eu.cli("regions", "--json").stdout)
    assert [(r["region"], r["status"], r["totals"]["pages"]) for r in report["regions"]] == [
        ("eu", "up", 4),
        ("us", "up", 3),
    ]
    assert (report["totals"]["runs"], report["unreachable"]) == ({"completed": 5}, [])
    assert not any(word in json.dumps(report) for word in ("zeta", "foreignmarker", done.stdout.strip()))

    us.kill()
    wait_until("us to be unreachable", lambda: eu.get("/regions")["unreachable"] == ["us"])
    done = eu.cli("regions", check=False)
    assert done.returncode == 1 and f"us  unreachable  {us.api}" in done.stdout
    assert "without us" in done.stdout
    done = zeta.cli(lab, "dispatch", "pages")
    assert done.returncode == 1 and us.api in done.stderr, done.stderr


def test_the_directory_reloads(lab: Lab) -> None:
    (eu, us, regions), origin = two_regions(lab), lab.origin()
    start(eu), start(us)
    origin.hold("site")
    acme = Client(eu, "acme")
    run = acme.dispatch("pages", origin.url(1, pages=3))
    regions["eu"]["accounts"], regions["us"]["accounts"] = [], ["acme"]
    write_directory(lab, regions, "eu.toml")
    response = eu.request("POST", "/control/reload")
    assert response.status == 409 and f"run {run} is unfinished" in response.body["error"]["message"]

    # A restart cannot be refused in that way, so the run fails without fetching.
    wait_until("a held request", lambda: len(origin.log) > 1)
    eu.kill()
    origin.log.clear()
    assert "belongs to region us" in start(eu).wait_for_run(run, "failed")["reason"] and not origin.log
    done = acme.cli(lab, "dispatch", "pages")
    assert done.returncode == 1 and "directories disagree" in done.stderr, done.stderr

    (lab.directory / "eu.toml").write_text("regions = [")
    assert eu.request("POST", "/control/reload").status == 409
    assert acme.request("POST", "/tasks/dispatch", {"module": "pages"}).status == 307
    regions["us"]["accounts"] = []
    write_directory(lab, regions, "eu.toml")
    assert eu.post("/control/reload")["applied"] == ["regions"]
    acme.dispatch("pages", origin.url(2, "other"))


def test_the_cli_follows_redirects_only_to_the_directory(lab: Lab) -> None:
    outside, requested = serve(lab, {})
    directory = {"regions": [{"name": "us", "api": [f"{outside}/listed"]}]}
    redirect = (307, {"Location": f"{outside}/tasks/dispatch"}, {})
    api, _ = serve(lab, {"/tasks/dispatch": redirect, "/regions/directory": (200, {}, directory)})
    done = Client(lab.node("unused"), "acme").cli(lab, "dispatch", "pages", api=api)
    assert done.returncode == 1 and "not in the region directory" in done.stderr and not requested


def test_regions_that_do_not_respond_properly_are_unreachable(lab: Lab) -> None:
    eu, _, regions = two_regions(lab)
    silent = lab.enter_context(socket.create_server(("127.0.0.1", 0)))
    good = {"region": "second", "status": "degraded"}
    replies = {"/a/regions/local": (200, {}, []), "/b/regions/local": (200, {}, good)}
    api, _ = serve(lab, replies | {"/c/regions/local": (500, {}, good)})
    regions["us"]["api"] = f"http://127.0.0.1:{silent.getsockname()[1]}"
    regions |= {"junk": {"api": f"{api}/a"}, "wrong": {"api": f"{api}/b"}}
    write_directory(lab, regions | {"second": {"api": [f"{api}/c", f"{api}/b"]}}, "eu.toml")
    report = start(eu).get("/regions")
    found = {region["region"]: region.get("error", region["status"]) for region in report["regions"]}
    assert report["unreachable"] == ["junk", "us", "wrong"] and found["second"] == "degraded", report
    assert "not from a mocra node" in found["junk"] and 'in region "second"' in found["wrong"]


def test_invalid_directories_are_refused(lab: Lab) -> None:
    eu, _, _ = two_regions(lab)
    own = {"api": eu.api, "accounts": ["acme"]}
    for regions, reason in (
        ({"us": own}, "must list this node's region"),
        ({"eu": own, "us": own}, '"acme" is also in region eu'),
        ({"eu": own, "U S": {"api": eu.api}}, "a region name"),
        ({"eu": {}}, "1 to 8 URLs"),
        ({"eu": {"api": "http://user:password@127.0.0.1/"}}, "without credentials"),
        ({"eu": own | {"accounts": ["a*b"]}}, "an account name, or a prefix"),
        ({"eu": own | {"acounts": []}}, "did you mean accounts?"),
    ):
        write_directory(lab, regions, "eu.toml")
        error = start_error(lab, eu)
        assert "eu.toml:1" in error and reason in error and "password" not in error, error
    (lab.directory / "eu.toml").unlink()
    assert "eu.toml" in start_error(lab, eu)
    eu.configure({"node": {"region": None}})
    assert "needs node.region" in start_error(lab, eu)


def test_sinks_and_data_of_another_region_are_refused(lab: Lab) -> None:
    eu, us, _ = two_regions(lab)
    sink = {"type": "jsonl", "name": "files", "path": f"{lab.directory}/{{run}}.jsonl", "data_region": "eu"}
    for node in (eu, us):
        node.configure({"sinks": [sink]})
    assert "sink files is in region eu, but node.region is us" in start_error(lab, us)
    start(eu).wait_for_run(eu.dispatch("pages", seeds=[lab.origin().url(1)]))
    lab.mocra("backup", "snapshot", "--data-dir", eu.data, "--output", lab.directory / "backup.tar.zst")
    lab.mocra("restore", lab.directory / "backup.tar.zst", "--data-dir", us.data)
    us.configure({"sinks": None})
    assert "is in region eu, but node.region is us" in start_error(lab, us)
    us.configure({"node": {"region": None, "region_directory": None}})
    assert "is in region eu, but node.region is not set" in start_error(lab, us)


def test_backups_stay_in_the_region_of_their_node(lab: Lab) -> None:
    eu, us, _ = two_regions(lab)
    backups = lab.directory / "backups"
    for node in (eu, us):
        node.configure({"backup": {"destination": backups, "region": "eu"}})
    assert "the backup is in region eu, but node.region is us" in start_error(lab, us)

    # Without backup.region, a backup records node.region.
    for node in (eu, us):
        node.configure({"backup": None})
    start(eu).wait_for_run(eu.dispatch("pages", seeds=[lab.origin().url(1)]))
    eu_file, us_file = (["--config", node.write_config()] for node in (eu, us))
    lab.mocra("backup", "stream", "--data-dir", eu.data, "--destination", backups, *eu_file)
    done = lab.mocra("restore", backups, "--data-dir", lab.directory / "restored", *us_file, check=False)
    assert done.returncode and "belongs to the region eu, not us" in done.stderr, done.stderr
    lab.mocra("restore", backups, "--data-dir", lab.directory / "restored", *eu_file)


def test_a_node_of_another_region_cannot_join(lab: Lab) -> None:
    cluster = Cluster(lab, base_config(lab) | {"node": {"region": "eu"}})
    first = cluster.add()
    cluster.start()
    second = cluster.add()
    for region, reason in (("us", 'the region "us"'), (None, "no region")):
        second.configure({"node": {"region": region}})
        second.start(wait=False)
        wait_until("the refusal", lambda reason=reason: f"has {reason}" in second.log)
        second.wipe()
        assert len(first.status()["nodes"]) == 1
    second.configure({"node": {"region": "eu"}})
    second.start()
    cluster.wait_healthy()
    assert second.get("/regions/local")["live_nodes"] == 2

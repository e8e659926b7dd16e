"""Accounts on a standalone node."""

import json
from concurrent.futures import ThreadPoolExecutor

from Accounts.support import KEY, Client, Config, Lab, Node, base_config, merged, refusal, start, start_error
from Accounts.walk import Victim, check_events, walk


def node_with(lab: Lab, config: Config | None = None) -> Node:
    return start(lab.node("node", merged(base_config(lab), config)))


def test_every_route_hides_other_accounts(lab: Lab) -> None:
    node = node_with(lab)
    victim = Victim(lab, node)
    walk(victim, [node])
    check_events(victim, node)
    victim.client.call("POST", f"/runs/{victim.active}/cancel")
    node.wait_for_run(victim.active, "cancelled")


def test_keys_dispatch_only_as_their_accounts(lab: Lab) -> None:
    node, url = node_with(lab), lab.origin().url(1)
    acme, zeta, both, reader = (Client(node, name) for name in ("acme", "zeta", "both", "reader"))
    body = {"module": "pages", "seeds": [url]}
    assert refusal(both.request("POST", "/tasks/dispatch", body)) == (400, "account")
    assert refusal(reader.request("POST", "/tasks/dispatch", body)) == (403, "key_role")
    for account in ("zeta", "", "acme2", "ACME"):
        response = acme.request("POST", "/tasks/dispatch", body | {"account": account})
        assert refusal(response) == (403, "key_account")

    def dispatch_all() -> list[str]:
        unbound = node.dispatch("pages", seeds=[url], idempotency_key="daily")
        return [client.dispatch("pages", url, idempotency_key="daily") for client in (acme, zeta)] + [unbound]

    runs = dispatch_all()
    assert len(set(runs)) == 3
    assert both.dispatch("pages", url, account="zeta", idempotency_key="daily") == runs[1]
    records = [node.wait_for_run(run) for run in runs]
    assert [(run["account"], run["idempotency_key"]) for run in records] == [
        (account, "daily") for account in ("acme", "zeta", "")
    ]
    node.stop()
    start(node)
    assert dispatch_all() == runs
    assert [{run["id"] for run in client.get("/runs")["runs"]} for client in (reader, both)] == [
        set(runs[:1]),
        set(runs[:2]),
    ]
    usage = reader.get("/accounts/acme")["usage"]
    assert (usage["runs"], usage["pages"], usage["items"]) == ({"completed": 1}, 1, 1) and usage["bytes"] > 0
    assert [each["account"] for each in node.get("/accounts")["accounts"]] == ["", "acme", "zeta"]
    assert acme.cli(lab, "accounts").stdout.startswith("acme  1 run (0 running, 0 queued), 1 page, 1 item,")


def test_invalid_bindings_are_refused(lab: Lab) -> None:
    node = lab.node("node", base_config(lab))
    for line in ("k accounts=", "k accounts=a,,b", "k accounts=a read", "k account=a", "k accounts=a-*"):
        (lab.directory / "keys").write_text(f"first\n{line}\n")
        assert "line 2: accepted: a key" in start_error(lab, node), line
    for text in ("accounts=a", "k accounts=a\nk", f"{KEY} accounts=a"):
        (lab.directory / "keys").write_text(text)
        assert "api.api_key_file" in start_error(lab, node), text


def test_caches_and_sink_paths_are_separate(lab: Lab) -> None:
    out, origin = lab.directory / "out", lab.origin()
    node = node_with(lab, {"sinks": [{"type": "jsonl", "path": f"{out}/{{account}}/{{run}}.jsonl"}]})
    names = {"acme": "acme", "": "-", "-": "%2D", "..": "%2E.", "a/../{run}": "a%2F..%2F%7Brun%7D"}
    for count, (account, folder) in enumerate(names.items(), 1):
        for _ in range(2):
            run = node.wait_for_run(node.dispatch("cached", account=account, seeds=[origin.url(1)]))["id"]
            assert json.loads((out / folder / f"{run}.jsonl").read_text())["title"] == "site 0"
            assert len(origin.log) == count
    for account in ("é" * 511 + "1", "é" * 511 + "2"):
        node.wait_for_run(node.dispatch("pages", account=account, seeds=[origin.url(1)]))
    assert len(list(out.iterdir())) == len(names) + 2

    for key in ("cursor", "k" * 512):
        for name in ("acme", "zeta"):
            Client(node, name).call("PUT", f"/cache/{key}", {"value": name})
        assert node.request("GET", f"/cache/{key}").status == 404
        assert [node.get(f"/cache/{key}?account={n}")["value"] for n in ("acme", "zeta")] == ["acme", "zeta"]


def test_limits_on_accounts_and_queued_runs(lab: Lab) -> None:
    node = node_with(lab, {"limits": {"max_accounts": 2, "accounts": [{"match": "*", "max_queued": 3}]}})
    node.post("/control/pause", {"scope": "module:pages"})

    def dispatch(account: str, key: object) -> tuple[int, str]:
        body = {"module": "pages", "account": account, "idempotency_key": str(key)}
        response = node.request("POST", "/tasks/dispatch", body)
        return (202, response.body["run_id"]) if response.status == 202 else refusal(response)

    with ThreadPoolExecutor(12) as pool:
        results = list(pool.map(lambda key: dispatch("acme", key), range(12)))
    accepted = [key for key, result in enumerate(results) if result[0] == 202]
    assert len(accepted) == 3 and results.count((429, "account_queue")) == 9, results
    assert dispatch("acme", accepted[0]) == results[accepted[0]]
    _, second = dispatch("zeta", 0)
    assert dispatch("third", 0) == (429, "accounts") and dispatch("", 0)[0] == 202
    node.post(f"/runs/{second}/cancel")
    assert dispatch("third", 0)[0] == 202


def test_erasing_an_account(lab: Lab) -> None:
    node = node_with(lab)
    victim, zeta = Victim(lab, node), Client(node, "zeta")
    kept = zeta.dispatch("cached", victim.origin.url(1, "kept"))
    zeta.call("PUT", "/cache/cursor", {"value": "kept"})
    node.wait_for_run(kept)
    assert node.cli("accounts", "erase", "acme", check=False).returncode == 2
    said = node.cli("accounts", "erase", "acme", "--yes").stderr
    assert "erased 5 runs" in said and "not erased: backups" in said, said
    # The erasure is durable once the command has returned.
    node.kill()
    start(node)
    assert [run["id"] for run in node.runs()] == [kept]
    assert [path.name for path in (node.data / "runs").iterdir() if path.name[0] != "."] == [kept]
    assert not node.get("/dlq/messages")["messages"] and not node.get("/suspensions")["suspensions"]
    assert victim.client.request("GET", "/cache/cursor").status == 404
    assert zeta.get("/cache/cursor") == {"value": "kept"}
    victim.origin.log.clear()
    node.wait_for_run(victim.client.dispatch("cached", victim.page))
    node.wait_for_run(zeta.dispatch("cached", victim.origin.url(1, "kept")))
    assert victim.origin.requests("secret")[0].url == victim.page and not victim.origin.requests("kept")
    assert node.call("DELETE", "/accounts/unknown") == {"runs": 0, "task_dead_letters": 0}
    node.stop()
    lab.mocra("verify", node.data)

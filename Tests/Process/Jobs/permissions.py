"""What a submitted job cannot do on a node."""

import base64
import json

from harness import KEY
from Jobs.support import ACME_KEY, JOBS_KEY, RIVAL_KEY, Fleet, run_of, summary
from serving import Reply
from Sinks.s3_servers import Gateway
from web import Web


def refusal(fleet, job, key=JOBS_KEY):
    response = fleet.post("/jobs", job, key)
    assert response.status == 400, (job, response.body)
    return response.body["error"]["message"]


def upload(fleet, text, key):
    return fleet.post("/jobs/uploads", {"data": base64.b64encode(text.encode()).decode()}, key)


def test_only_a_key_with_the_role_submits_jobs_for_its_own_account(lab):
    web = Web(lab, hosts=1, pages=3)
    fleet = Fleet(lab, {"jobs": {"max_upload_size": 100}})
    node, job = fleet.nodes[0], {"urls": [web.url()]}
    assert fleet.post("/jobs", job, KEY).status == upload(fleet, "a", KEY).status == 403
    assert fleet.post("/tasks/dispatch", {"module": "job"}, KEY).status == 409
    assert fleet.post("/jobs?account=acme", job, RIVAL_KEY).status == 403

    name = "upload:" + upload(fleet, web.url(), ACME_KEY).body["upload"]
    assert "no such upload" in refusal(fleet, {"from": name}, RIVAL_KEY)
    assert "no such upload" in refusal(fleet, {"from": f"upload:../../acme/uploads/{name[7:]}"}, RIVAL_KEY)
    assert upload(fleet, "x" * 90, ACME_KEY).status == 413
    assert upload(fleet, "x" * 90, RIVAL_KEY).status == 200
    run = fleet.post("/jobs", {"from": name, "max_pages": 1, "header": "X: hush"}, ACME_KEY).body["run_id"]
    assert node.wait_for_run(run, "limited")["account"] == "acme"
    assert "hush" not in json.dumps([node.run(run), node.runs()]) + node.log
    assert fleet.post(f"/jobs/{run}/resume", {"job": {"max_pages": 3}}, RIVAL_KEY).status == 404
    assert fleet.post(f"/jobs/{run}/resume", {"job": {"max_pages": 3}}, KEY).status == 403
    assert len(web.log) == 1
    node.call("DELETE", "/accounts/acme")
    assert [path.name for path in (node.data / "job-lists").iterdir()] == ["rival"]


def test_a_job_reads_and_writes_only_below_its_prefixes(lab):
    gateway, web = Gateway(lab), Web(lab, hosts=1, pages=3)
    store, bucket = gateway.store, gateway.store.bucket()
    prefixes = [f"s3://{bucket}/{{account}}/?rotate_bytes=1MB", f"s3://{bucket}/all/"]
    fleet = Fleet(lab, {"jobs": {"prefixes": prefixes}}, store=gateway)
    other = lab.serve(lambda request: others.append(request))
    others, secret = [], lab.directory / "secret.txt"
    secret.write_text(web.url())
    for owner in ("acme", "rival", "all"):
        store.client.put_object(Bucket=bucket, Key=f"{owner}/seeds.txt", Body=web.url())
    places = [
        str(secret),
        "-",
        f"file://{secret}",
        other.base_url,
        "postgres:items",
        f"s3://{bucket}/all/a.jsonl",
    ]
    places += [
        f"s3://{bucket}/{path}" for path in ("rival/seeds.txt", "acme2/a.jsonl", "acme/../rival/seeds.txt")
    ]
    places += [
        f"s3://{bucket}/acme/a.jsonl?{option}" for option in (f"endpoint={other.base_url}", "profile=a")
    ]
    for member in ("output", "from", "block_list", "save"):
        for place in places:
            refusal(fleet, {"urls": [web.url()], member: place}, ACME_KEY)
    assert "the node's sinks are jsonl" in refusal(fleet, {"urls": [web.url()], "output": "sink:other"})
    for member in (
        "module",
        "config",
        "identity",
        "ca_file",
        "output_secret",
        "markdown_dir",
        "spider",
        "cache",
    ):
        assert "--" + member.replace("_", "-") in refusal(fleet, {"urls": [web.url()], member: str(secret)})
    assert not others and not web.log and not fleet.nodes[0].runs()
    assert not list(fleet.nodes[0].data.glob("job-lists/*/*"))
    own = ["--from", f"s3://{bucket}/acme/seeds.txt", "-o", f"s3://{bucket}/acme/out/", "--json"]
    assert summary(fleet.submit(*own, key=ACME_KEY))["pages"] == len(store.items(bucket, "acme/out/")) == 3


def test_a_job_can_only_tighten_the_nodes_settings(lab):
    seen = []

    def page(request):
        seen.append(request.path)
        links = "".join(f'<a href="/{name}">link</a>' for name in ("node", "job", "robots", "open"))
        return Reply("User-agent: *\nDisallow: /robots\n" if request.path == "/robots.txt" else links)

    url = lab.serve(page).base_url
    config = {
        "politeness": {"robots": "obey", "delay_ms": 20},
        "frontier": {"exclude": ["/node"], "max_pages": 50},
        "download_config": {"address_policy": "public", "user_agent": "operator"},
    }
    fleet = Fleet(lab, config)
    loosening = [
        *(
            {"allow_private": True},
            {"robots": "ignore"},
            {"delay": 19},
            {"concurrency": 2},
            {"max_pages": 51},
        ),
        *({"max_pages": "-"}, {"user_agent": "other"}, {"render": "always"}, {"proxy": url}),
        *({"resolve": "example.org:80:127.0.0.1"}, {"dns_server": "127.0.0.1"}),
    ]
    settings = [
        "download_config.address_policy=any",
        "download_config.verify_tls=false",
        "frontier.block_lists=-",
    ]
    settings += [
        "politeness.adaptive=false",
        "politeness.delay_ms=0",
        "node.data_dir=x",
        f"api.api_key={KEY}",
    ]
    settings += ["downloaders.browser.path=/bin/true", "encryption.wrap_command=true", "sinks.0.path=x"]
    for job in loosening + [{"set": setting} for setting in settings]:
        assert "--" + next(iter(job)).replace("_", "-") in refusal(fleet, {"urls": [url], **job})
    assert fleet.submit(url).returncode == 1 and not seen

    node = fleet.nodes[0]
    node.configure({"download_config": {"address_policy": "any"}})
    node.write_config()
    node.post("/control/reload")
    done = fleet.submit(
        url, "--exclude", "/job", "--delay", "30", "--max-pages", "1", "--allow-private", "--json"
    )
    summary(done, 4)
    summary(fleet.submit("--attach", run_of(done), "--max-pages", "50", "--json"))
    assert sorted(set(seen)) == ["/", "/open", "/robots.txt"]

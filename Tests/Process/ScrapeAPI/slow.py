"""The scrape API with a browser, through a failover, and against its OpenAPI document."""

import base64
import ctypes
import shutil
import subprocess
import sys
from pathlib import Path

import pytest
from ScrapeAPI.support import (
    ENABLED,
    KEY,
    Lab,
    Reply,
    Site,
    Skip,
    chain,
    finished,
    paths,
    refusal,
    scrape,
    start_node,
    wait_until,
)
from sharding import NATS, sharded, wait_balanced

pytestmark = [pytest.mark.slow, pytest.mark.scrape]

CLONE_NEWNET = 0x40000000
FORM = """<title>Form</title><input id=q><p id=out>Empty</p><div style="height: 5000px"></div><script>
let keys = '';
q.onkeydown = event => event.key === 'Enter' ? out.textContent = 'Found ' + keys : keys += event.key;
</script>"""


def test_waits_actions_and_screenshots(lab: Lab) -> None:
    if not shutil.which("chromium-headless-shell"):
        raise Skip("chromium-headless-shell is not installed: run scripts/bootstrap --test")
    late = Reply("<p>Early<script>setTimeout(() => location = '/later', 5000)</script>")
    strict = Reply("<title>Strict</title><p>Text", headers={"Content-Security-Policy": "script-src 'self'"})
    site = Site(lab, {"/": Reply(FORM), "/late": late, "/later": Reply("<p>Later"), "/strict": strict})
    node = start_node(lab, {"downloaders": {"browser": {"timer_ms": 0, "quiet_ms": 100}}})
    actions = [
        {"type": "wait", "selector": "#q"},
        {"type": "click", "selector": "#q"},
        {"type": "write", "text": "'kettle`"},
        {"type": "scrape"},
        {"type": "press", "key": "ENTER"},
        {"type": "scroll", "direction": "down"},
        {"type": "executeJavascript", "script": "const moved = scrollY > 0; moved"},
        {"type": "executeJavascript", "script": "return document.title"},
        {"type": "screenshot"},
    ]
    document = scrape(node, site.url, actions=actions, formats=["html", "screenshot"], timeout=200_000)
    assert "Found 'kettle`" in document["html"]
    results = document["actions"]
    assert "Empty" in results["scrapes"][0]["html"]
    assert results["javascriptReturns"] == [
        {"type": "boolean", "value": True},
        {"type": "string", "value": "Form"},
    ]
    assert results["screenshots"] == [document["screenshot"]]
    assert base64.b64decode(document["screenshot"].removeprefix("data:image/png;base64,"))[1:4] == b"PNG"

    window = {"width": 640, "height": 480}
    shot = {"type": "screenshot", "fullPage": False, "quality": 100, "viewport": window}
    for keys, is_whole in [({}, False), ({"fullPage": True}, True)]:
        image = base64.b64decode(scrape(node, site.url, formats=[shot | keys])["screenshot"].split(",")[1])
        width, height = int.from_bytes(image[16:20]), int.from_bytes(image[20:24])
        assert width == 640 and (height > 5000 if is_whole else height == 480), (width, height)
    site.pages["/framed"] = Reply("<p>Outside</p><iframe src=/later></iframe>")
    assert scrape(node, site.url + "/framed", waitFor=1)["markdown"] == "Outside\n\nLater"
    site.pages["/views"] = Reply("<p id=view></p><script>view.textContent = 'View ' + location.hash</script>")
    view = scrape(node, site.url + "/views#/two", waitFor=1)
    assert view["markdown"] == "View #/two" and view["metadata"]["url"].endswith("#/two"), view

    returns = scrape(node, site.url + "/strict", actions=[actions[7]])["actions"]["javascriptReturns"]
    assert returns[0]["value"] == "Strict"
    assert scrape(node, site.url + "/late", waitFor=8000)["markdown"] == "Later"
    failing = [{"type": "executeJavascript", "script": "throw new Error('planted')"}]
    refusal(node, "/v2/scrape", {"url": site.url, "actions": failing}, 422, "planted")
    refusal(node, "/v2/scrape", {"url": site.url, "waitFor": 60_000, "timeout": 2000}, 408, "2000 ms")

    site.pages["/app/"] = Reply("<script>document.write('<a href=ne' + 'xt>Next</a>')</script>")
    site.pages["/app/next"] = Reply("<script>document.write('Ren' + 'dered')</script>")
    job = node.post("/v2/crawl", {"url": site.url + "/app/", "scrapeOptions": {"waitFor": 1}})["id"]
    assert finished(node, f"/v2/crawl/{job}")["data"][-1]["markdown"] == "Rendered"

    without = start_node(lab, {"downloaders": {"browser": {"executable": str(lab.directory / "none")}}})
    refusal(without, "/v2/crawl", {"url": site.url, "scrapeOptions": {"waitFor": 1}}, 422, "need a browser")


def test_a_job_moves_in_a_sharded_cluster(lab: Lab) -> None:
    site = Site(lab, chain(30))
    cluster = lab.cluster(3, sharded(NATS(lab), 3, ENABLED))
    wait_balanced(cluster)
    job = cluster.nodes[0].post(
        "/v2/crawl", {"url": site.url + "/0", "crawlEntireDomain": True, "delay": 0.2}
    )["id"]
    path = f"/v2/crawl/{job}"
    wait_until("a document", lambda: cluster.nodes[0].get(path)["data"])
    owner = cluster.named(cluster.nodes[0].run(job)["node"])
    owner.kill()
    other = cluster.others(owner)[0]
    assert other.get(path)["status"] == "scraping"
    assert paths(site, finished(other, path)["data"]) == sorted(site.pages)


def test_the_openapi_document(lab: Lab) -> None:
    # The generated URLs must reach nothing. This is the last test, because the process stays in there.
    if not shutil.which("ip") or ctypes.CDLL(None).unshare(CLONE_NEWNET) != 0:
        raise Skip("network namespaces or iproute2 are unavailable")
    subprocess.run(["ip", "link", "set", "lo", "up"], check=True)
    download = {"address_policy": "public"}
    node = start_node(lab, {"crawler": {"request_max_retries": 0}, "download_config": download})
    # A request that fits the schema can still have an invalid selector, or name a host that does not exist.
    statuses = '["2xx", "403", "404", "408", "409", "422", "429"]'
    (config := lab.directory / "schemathesis.toml").write_text(
        f"[checks]\npositive_data_acceptance.expected-statuses = {statuses}\n"
    )
    program = Path(sys.executable).parent / "schemathesis"
    command = [program, "--config-file", config, "run", node.api + "/openapi.json"]
    command += ["--header", f"Authorization: Bearer {KEY}", "--include-path-regex", "^/v2/"]
    command += ["--phases", "coverage,fuzzing", "--max-examples", "30", "--warnings", "off", "--seed", "1"]
    command += ["--continue-on-failure", "--request-timeout", "90"]
    done = subprocess.run(command, cwd=lab.directory, capture_output=True, text=True)
    assert done.returncode == 0 and "No issues found" in done.stdout, done.stdout[-6000:] + done.stderr

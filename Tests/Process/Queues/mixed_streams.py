"""Streams with mixed traffic."""

import json
from urllib.parse import urlsplit

from Queues.streams import (
    lines,
    ready,
    reload,
    result,
    send,
    stream_module,
    stream_node,
    verdicts,
    wait_for_results,
    wait_until,
)
from serving import Reply


def test_started_tasks_finish_before_new_ones_begin(lab):
    origin, node = lab.origin(), ready(stream_node(lab, {"politeness": {"delay_ms": 100}}))
    verdicts(node, [{"id": str(n), "url": origin.url(1, f"site{n}", 3)} for n in range(20)])
    wait_for_results(lab, 20)
    order = [item["task_id"] for item in lines(lab, "items")]
    assert order[:25].count("0") == 3 and len(set(order[:15])) < 15, order


def test_one_hosts_bad_pages_fail_alone(lab):
    config = {
        "modules": [stream_module() | {"options": {"max_errors": 2}}],
        "limits": {"breaker_open_ms": 600_000},
    }
    origin, node = lab.origin(), ready(stream_node(lab, config))
    urls = [origin.url(1, "site", 1, n) for n in range(10)]
    origin.broken.update(urls)
    verdicts(node, [{"url": url} for url in urls])
    assert {each["state"] for each in wait_for_results(lab, 10)} == {"failed"}
    verdicts(node, [{"id": "sound", "url": origin.url(2)}])
    assert result(node, "sound")["state"] == "completed"


def test_an_idle_stream_gives_up_its_slot(lab):
    origin, node = lab.origin(), ready(stream_node(lab, {"crawler": {"task_concurrency": 1}}))
    for count, account in enumerate("abcdefghija", 1):
        task = [{"id": str(count), "url": origin.url(count)}]
        wait_until("a slot", lambda t=task, a=account: send(node, t, account=a).status == 202, 40)
        wait_for_results(lab, count)


def test_waiting_tasks_begin_at_a_renamed_step(lab):
    origin, node = lab.origin(), ready(stream_node(lab, {"politeness": {"delay_ms": 200}}))
    verdicts(node, [{"url": origin.url(1, "site", 1, n)} for n in range(15)])
    module = stream_module()
    module["nodes"] = [{"key": "renamed", "fields": {"name": "css:h1::text"}}]
    reload(node, module)
    assert {each["state"] for each in wait_for_results(lab, 15)} == {"completed"}
    assert "name" in lines(lab, "items")[-1]


def test_a_restart_keeps_a_blocked_tasks_result_and_a_hosts_share_of_the_backlog(lab):
    origin, blocked = lab.origin(), lab.directory / "blocked"
    blocked.write_text(urlsplit(origin.url(3)).hostname)
    node = ready(stream_node(lab, {"frontier": {"block_lists": [str(blocked)]}}, max_backlog=10))
    verdicts(node, [{"id": "blocked", "url": origin.url(3)}])
    assert result(node, "blocked")["error"] == "withdrawn"
    origin.hold("slow")
    verdicts(node, [{"url": origin.url(1, "slow", 1, n + 1)} for n in range(10)])
    node.kill()
    blocked.write_text("# None\n")
    verdicts(ready(node), [{"id": "other", "url": origin.url(2)}])
    origin.release("slow")
    assert len(wait_for_results(lab, 12)) == 12 and result(node, "blocked")["state"] == "failed"


def test_a_result_follows_its_items_and_names_a_refusal(lab):
    accepted, outages = [], [503, 503]

    def hook(request):
        rows, status = [json.loads(line) for line in request.body.splitlines()], 200
        if request.path == "/items" and rows:
            if outages:
                status = outages.pop()
            elif any(row["task_id"] == "large" or row["url"].endswith("/long/2/0") for row in rows):
                status = 413
        accepted.extend((request.path, row) for row in rows if status == 200)
        return Reply(type=None, status=status)

    url = lab.serve(hook, keep_alive=False).base_url
    sinks = [{"type": "http", "name": name, "url": f"{url}/{name}"} for name in ("items", "results")]
    origin, node = lab.origin(), ready(stream_node(lab, {"sinks": sinks}))
    verdicts(node, [{"id": "small", "url": origin.url(1)}, {"id": "large", "url": origin.url(2)}])
    wait_until("an item and two results", lambda: len(accepted) == 3)
    assert [path for path, row in accepted if row["task_id"] == "small"] == ["/items", "/results"]
    results = {row["task_id"]: row for path, row in accepted if path == "/results"}
    assert results["small"]["state"] == "completed"
    assert (results["large"]["state"], results["large"]["warnings"]) == ("incomplete", ["items_refused"])
    wait_until("the stored result", lambda: result(node, "large")["state"] == "incomplete")

    # The sink refuses the first page's item, and the task ends in another process.
    origin.hold("long")
    verdicts(node, [{"id": "long", "url": origin.url(3, "long", 2)}])
    wait_until(
        "the refusal", lambda: any('"long"' in each.read_text() for each in lab.directory.rglob("refused-*"))
    )
    verdicts(node, [{"id": "after", "url": origin.url(1)}])
    wait_until("the sink's position to pass it", lambda: len(accepted) == 5)
    node.kill()
    origin.release("long")
    ready(node)
    wait_until("its result", lambda: any(row.get("state") for _, row in accepted if row["task_id"] == "long"))
    assert accepted[-1][1]["warnings"] == ["items_refused"], accepted[-1]

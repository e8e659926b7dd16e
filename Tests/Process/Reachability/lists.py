"""`--list`: one row for each input."""

import contextlib
import csv
import json
import random
import sqlite3
import subprocess
import threading
import time

import pytest
from Reachability.network import (
    FAST,
    Crawl,
    Reply,
    Resolver,
    Site,
    read_items,
    record_headers,
    redirect,
    rows,
    run,
    site_on_port,
    wait_until,
    write_list,
)
from serving import Gate
from sharding import NATS, sharded, wait_balanced

pytestmark = pytest.mark.reachability

LIST = (*FAST, "--list", "-o", "rows.jsonl", "--state", "state")
NO_RETRIES = ("--set", "crawler.request_max_retries=0")


def outcome(row):
    return row.get("error") or row["status"]


def varied_inputs(lab):
    """Inputs of every kind with their outcomes, and the two sites behind them."""
    other = Site(
        lab,
        {"/": Reply("<title>Other</title>"), "/robots.txt": Reply("User-agent: *\nDisallow: /no")},
        "127.0.3.1",
    )
    pages = {
        "/": Reply('<title>Home</title><a href="/linked">x</a>'),
        "/robots.txt": Reply("User-agent: *\nDisallow: /private", "text/plain"),
        "/noindex": Reply('<title>Hidden</title><a href=/>Home</a><meta name="robots" content="noindex">'),
        "/busy": Reply(status=429),
        "/loop": redirect("/loop"),
        "/to-refused": redirect(other.url + "/no"),
        "/a": redirect(other.url + "/"),
        "/b": redirect(other.url + "/"),
    }
    site = Site(lab, pages)
    paths = [("/", 200), ("/", 200), ("/#top", 200), ("/a", 200), ("/b", 200), ("/gone", 404), ("/busy", 429)]
    paths += [
        ("/private", "robots"),
        ("/noindex", 200),
        ("/to-refused", "robots"),
        ("/loop", "redirect_loop"),
    ]
    paths += [("/?" + "x" * 3000, 404)]
    inputs = [(site.url + path, result) for path, result in paths]
    inputs += [(f"http://127.0.3.9:9/{n}", "connect") for n in range(8)]
    inputs += [(text, "invalid_url") for text in ("not a url", "ftp://example.org/", "http://[", "not a url")]
    return inputs, site, other


def test_every_input_has_one_row(lab):
    inputs, site, other = varied_inputs(lab)
    name = write_list(lab, ["# a comment", "", *(text for text, _ in inputs)])
    in_memory = (*LIST[:-2], "--no-state")
    for flags in (LIST, (*in_memory, "--depth", "0"), (*in_memory, "--select", "heading=css:title")):
        summary = json.loads(run(lab, "crawl", "--from", name, *flags, *NO_RETRIES, "--json").stdout)
        found = sorted(rows(lab), key=lambda row: row["input_line"])
        assert [(row["input"], outcome(row)) for row in found] == inputs
        assert [row["input_line"] for row in found] == list(range(3, len(inputs) + 3))
        assert (found[3]["url"], found[3]["title"]) == (other.url + "/", "Other")
        assert found[3]["redirect_chain"] == [site.url + "/a"] and found[8]["title"] == "Hidden"
        assert summary["ledger"]["dead"] == 0
        assert {warning["code"]: warning["count"] for warning in summary["warnings"]}["invalid_inputs"] == 4
    assert not {"/linked", "/private"} & set(site.paths) and "/no" not in other.paths


def test_rows_without_a_url_are_inputs_wherever_they_stand(lab):
    url = Site(lab, {"/": Reply("home")}).url + "/"
    table = write_list(lab, ["domain,customer", "n/a,16", ",17", "#N/A,18", f"{url},19"], "list.csv")
    run(lab, "crawl", "--from", table, *LIST)
    found = sorted((row["input_columns"]["customer"], outcome(row)) for row in rows(lab))
    assert found == [("16", "invalid_url"), ("17", "invalid_url"), ("18", "invalid_url"), ("19", 200)]
    done = run(lab, "crawl", "--from", write_list(lab, ["n/a,16", f"{url},17"], "list.csv"), *LIST)
    assert "line 1 was read as a header" in done.stderr
    run(lab, "crawl", "--from", write_list(lab, [url, "#N/A", "# a comment"]), *LIST)
    assert sorted(row["input"] for row in rows(lab)) == ["#N/A", url]


def test_a_resumed_list_refuses_another_list(lab):
    url = Site(lab, {"/": Reply("home")}).url + "/"
    run(lab, "crawl", "--from", write_list(lab, [url]), *LIST)
    run(lab, "crawl", "--resume", "state", "--list", "--from", "list.txt")
    other = write_list(lab, [url, url])
    assert "another list" in run(lab, "crawl", "--resume", "state", "--list", "--from", other, code=2).stderr
    run(lab, "crawl", "--resume", "state")
    assert len(rows(lab)) == 1


def test_the_address_policy_gives_a_row(lab):
    site = Site(lab, {"/": Reply("home")})
    run(lab, "crawl", "--from", write_list(lab, [site.url] * 2), *LIST[1:], code=1)
    assert [outcome(row) for row in rows(lab)] == ["blocked"] * 2 and not site.requests


def test_columns_selectors_content_and_files(lab):
    page = Reply("<title>Shop</title><main><h1>Lamp</h1><p>A lamp for the desk.</p></main>")
    site = Site(lab, {"/": page, "/a.png": Reply(b"image", "image/png")})
    lines = [
        "id,url,note,note",
        f'1,{site.url}/,"two\nlines, ""quoted""",x',
        f"2,{site.url}/a.png",
        "3,,empty,",
    ]
    lines += [f"4,{site.url}/,{'x' * 40_000},", f"5,http://user:hunter2@{site.url[7:]}/,,"]
    flags = ("--select", "name=css:h1::text", "--content", "markdown", "--save", "files", "-o", "rows.csv")
    run(lab, "crawl", "--from", write_list(lab, lines, "list.csv"), *LIST, *flags, "-o", "rows.parquet")
    home, image, empty, long, secret = sorted(rows(lab), key=lambda row: row["input_line"])
    assert home["input_columns"] == {"id": "1", "note": 'two\nlines, "quoted"', "note_4": "x"}
    assert home["name"] == "Lamp" and "A lamp for the desk." in home["markdown"]
    assert (image["input_line"], (lab.directory / "files" / image["path"]).read_bytes()) == (4, b"image")
    assert (outcome(empty), empty["input_columns"]["note"]) == ("invalid_url", "empty")
    assert outcome(long) == "invalid_url" and "longer than" in long["message"]
    assert outcome(secret) == "invalid_url" and "hunter2" not in json.dumps(secret)
    with (lab.directory / "rows.csv").open(newline="") as file:
        table = sorted(csv.DictReader(file), key=lambda row: row["input_line"])
    assert len(table) == 5 and json.loads(table[0]["input_columns"]) == home["input_columns"]


def test_flags_that_contradict_a_list_are_refused(lab):
    name = write_list(lab, ["http://127.0.0.1:9/"])
    for flags in (
        ["--depth", "1"],
        ["--sitemap"],
        ["--revisit", "1h..2h"],
        ["--select", "input=css:a"],
        ["http://a.test/"],
    ):
        assert "--list" in run(lab, "crawl", "--from", name, *LIST, *flags, code=2).stderr, flags
    assert "line 1" in run(lab, "crawl", "--from", write_list(lab, ["nothing"]), *LIST, code=2).stderr


def piped(lab, *flags):
    command = [lab.binary, "crawl", "--from", "-", *map(str, flags)]
    pipes = {"stdin": subprocess.PIPE, "stderr": subprocess.PIPE}
    process = subprocess.Popen(command, cwd=lab.directory, text=True, **pipes)
    lab.callback(process.kill)
    return process


def feed(process, text):
    process.stdin.write(text)
    process.stdin.flush()


def wait_for_rows(lab, count):
    path = lab.directory / "rows.jsonl"
    wait_until(f"{count} rows", lambda: path.exists() and path.read_text().count("\n") == count)
    return sorted(rows(lab), key=lambda row: row["input_line"])


def test_a_pipe_gets_rows_while_it_is_open(lab):
    other = Site(lab, {"/own": Reply("own"), "/target": Reply("target")}, "127.0.3.1")
    site = Site(lab, {"/": redirect(other.url + "/target")})
    seen = record_headers(other)
    for state in (["--state", "state"], ["--no-state"]):
        seen.clear()
        (lab.directory / "rows.jsonl").unlink(missing_ok=True)
        flags = ("--list", "-o", "rows.jsonl", "--header", "Authorization: Bearer secret")
        process = piped(lab, *FAST, *flags, *state)
        feed(process, f"\ufeffurl,note\r\n{site.url}/,first\r\n")
        assert wait_for_rows(lab, 1)[0]["input_columns"] == {"note": "first"}
        assert [headers["Authorization"] for _, headers in seen] == [None, None]
        feed(process, "n/a,bad\n")
        assert outcome(wait_for_rows(lab, 2)[1]) == "invalid_url"
        feed(process, f'{other.url}/own,"two\n')
        time.sleep(0.2)
        feed(process, 'lines"\n')
        assert wait_for_rows(lab, 3)[2]["input_columns"] == {"note": "two\nlines"}
        assert (seen[-1][0], seen[-1][1]["Authorization"]) == ("/own", "Bearer secret")
        errors = process.communicate(f"{site.url}/,last", timeout=60)[1]
        assert process.returncode == 0 and len(rows(lab)) == 4, errors


def test_a_pipe_that_was_not_read_to_its_end_is_reported_and_continued(lab):
    site = Site(lab, {f"/{n}": Reply("page") for n in range(6)})
    lines = [f"{site.url}/{n}\n" for n in range(6)]
    process = piped(lab, *LIST)
    feed(process, "".join(lines[:2]))
    wait_for_rows(lab, 2)
    process.terminate()
    assert process.wait(60) == 11 and "but to line 2" in process.stderr.read()
    process = piped(lab, "--resume", "state", "--list")
    feed(process, "".join(lines[:4]))
    wait_for_rows(lab, 4)
    process.kill()
    process.wait()
    assert "seeds_waiting" in run(lab, "crawl", "--resume", "state", code=4).stderr
    run(lab, "crawl", "--resume", "state", "--from", "-", "--list", input="".join(lines))
    assert [row["input_line"] for row in wait_for_rows(lab, 6)] == [1, 2, 3, 4, 5, 6]
    assert "seeds_waiting" not in run(lab, "crawl", "--resume", "state").stderr


def test_a_producer_that_never_pauses_gets_rows(lab):
    site, process = Site(lab, {"/": Reply("page")}), piped(lab, *LIST)
    output = lab.directory / "rows.jsonl"
    for _ in range(2_000):
        if output.exists() and output.stat().st_size:
            return
        feed(process, f"{site.url}/\n")
        time.sleep(0.03)
    raise AssertionError("no row")


def test_a_pipe_that_turns_binary_keeps_its_rows(lab):
    site = Site(lab, {"/": Reply("page")})
    process = piped(lab, *LIST)
    feed(process, f"{site.url}/\n")
    wait_for_rows(lab, 1)
    errors = process.communicate("\0\0", timeout=60)[1]
    assert process.returncode == 4 and "not UTF-8" in errors, errors


def test_credentials_stay_with_the_origin_of_their_input(lab):
    other = Site(lab, {"/own": Reply("own"), "/target": Reply("target")}, "127.0.3.1")
    site = Site(lab, {"/": redirect(other.url + "/target")})
    seen = record_headers(other)
    name = write_list(lab, [site.url + "/", other.url + "/own"])
    run(lab, "crawl", "--from", name, *LIST, "--header", "Authorization: Bearer secret", "--robots", "ignore")
    assert {path: headers["Authorization"] for path, headers in seen} == {
        "/own": "Bearer secret",
        "/target": None,
    }


def test_a_bare_domain_falls_back_to_http_but_not_after_a_tls_error(lab):
    plain, broken = (f"127.{random.randint(80, 99)}.{random.randint(0, 255)}.{n}" for n in (1, 2))
    seen = record_headers(site_on_port(lab, {"/": Reply("plain")}, plain, 80))
    unused = site_on_port(lab, {"/": Reply("plain")}, broken, 80)
    site_on_port(lab, {}, broken, 443)
    resolver = Resolver(lab, {"plain.test": plain, "broken.test": broken})
    name = write_list(lab, ["plain.test", "https://plain.test/", "broken.test"])
    secrets = ("--header", "Authorization: Bearer secret", "--cookie", "session=secret")
    run(lab, "crawl", "--from", name, *LIST, *NO_RETRIES, *resolver.flags, *secrets)
    found = {row["input"]: (row["url"], outcome(row)) for row in rows(lab)}
    assert found["plain.test"] == ("http://plain.test/", 200)
    assert found["https://plain.test/"] == ("https://plain.test/", "connect")
    assert found["broken.test"][0] == "https://broken.test/" and not unused.requests
    assert [path for path, _ in seen] == ["/robots.txt", "/"] and "secret" not in str(seen[1][1])


def test_timeouts_fail_a_host_early_and_a_retry_supersedes_its_rows(lab):
    ended = threading.Event()
    lab.callback(ended.set)

    def stall():
        ended.wait()
        yield b"late"

    # The other responses have no body, so the short idle timeout cannot hit them.
    robots, paths = {"/robots.txt": Reply(status=404)}, [f"/{n}" for n in range(10)]
    site = Site(lab, robots | dict.fromkeys(paths, Reply(stall)))
    hop = Site(lab, robots | {"/": Reply(), "/hop": redirect(site.url + "/0")}, "127.0.3.1")
    urls = [site.url + path for path in paths] + [hop.url + "/", hop.url + "/hop"]
    flags = (
        *LIST,
        "-o",
        "rows.sqlite",
        "--set",
        "download_config.idle_timeout_ms=1000",
        "--set",
        "politeness.adaptive=false",
    )
    assert "--retry-failed" in run(lab, "crawl", "--from", write_list(lab, urls), *flags).stderr
    assert sorted(map(str, map(outcome, rows(lab)))) == ["200"] + ["timeout_idle"] * 11
    assert len(site.paths) == 1 + 3
    site.pages |= dict.fromkeys(paths, Reply())
    hop.pages["/hop"] = Reply()
    assert "--retry-failed" not in run(lab, "crawl", "--resume", "state", "--retry-failed").stderr
    again = rows(lab)[12:]
    assert sorted(row["input_line"] for row in again) == [*range(1, 11), 12]
    assert all((row["status"], row["input_attempt"], row["url"]) == (200, 2, row["input"]) for row in again)
    assert len(stored(lab)) == 23


def stored(lab):
    with contextlib.closing(sqlite3.connect(lab.directory / "rows.sqlite")) as database:
        return [json.loads(item) for (item,) in database.execute("SELECT item FROM items")]


def test_kills_neither_lose_nor_repeat_a_row(lab):
    count, kills = (100_000, 20) if lab.options.full else (1_500, 3)
    dice = random.Random(1)
    target = Site(lab, {"/": Reply("target")}, "127.0.3.100")
    pages = {f"/{n}": redirect(target.url + "/") if n == 0 else Reply("page") for n in range(50)}
    servers = [Site(lab, pages, f"127.0.3.{n}") for n in range(1, 9)]
    inputs = [f"{dice.choice(servers).url}/{dice.randrange(55)}" for _ in range(count)]
    inputs[7::97] = ["invalid"] * len(inputs[7::97])
    first = ("--from", write_list(lab, inputs), *LIST[:-2], "-o", "rows.sqlite", "--concurrency", "2")
    gate = Gate()
    for server in servers:
        server.observers.append(gate.enter)
    for kill in range(1, kills + 1):
        with gate.after(count // (kills + 2)):
            crawl = Crawl(lab, "--resume", "state", "--quiet", *(first if kill == 1 else ()))
            gate.wait()
            assert crawl.process.poll() is None, crawl.path.read_text()
            crawl.process.kill()
            crawl.process.wait()
    run(lab, "crawl", "--resume", "state")
    for found in (rows(lab), stored(lab)):
        assert sorted((row["input_line"], row["input"]) for row in found) == list(enumerate(inputs, 1))


def module(**keys):
    fields = {"heading": {"css": "title::text", "required": True}}
    return {"name": "homes", "list": True, "nodes": [{"key": "page", "fields": fields}], **keys}


def check_dispatch_and_retry(lab, nodes):
    inputs, site, _ = varied_inputs(lab)
    site.pages["/untitled"] = Reply("no title")
    inputs.append((site.url + "/untitled", "parse"))
    run_id = nodes[0].dispatch("homes", seeds=[text for text, _ in inputs])

    def written():
        nodes[0].wait_for_run(run_id)
        found = [
            row for node in nodes for path in node.data.rglob("items*.jsonl") for row in read_items(path)
        ]
        return sorted(found, key=lambda row: (row["input_attempt"], row["input_line"]))

    assert [(row["input"], outcome(row)) for row in written()] == inputs
    assert written()[0]["heading"] == "Home"
    site.pages["/busy"] = Reply("<title>Free</title>")
    retried = nodes[-1].post(f"/runs/{run_id}/retry-failed")
    assert retried == {"queued": 9}, retried
    wait_until("the new rows", lambda: len(written()) == len(inputs) + 9)
    assert [outcome(row) for row in written()[len(inputs) :]] == [200] + ["connect"] * 8
    assert nodes[0].request("POST", "/runs/01900000-0000-7000-8000-000000000000/retry-failed").status == 404


NODE = {"modules": [module()], "politeness": {"robots": "obey"}, "crawler": {"request_max_retries": 0}}


def test_a_node_takes_a_list_and_retries_it(lab):
    check_dispatch_and_retry(lab, [lab.node("node", NODE).start()])


def test_shards_take_a_list_and_retry_it(lab):
    cluster = lab.cluster(3 if lab.options.full else 1, sharded(NATS(lab), 4, NODE))
    wait_balanced(cluster)
    check_dispatch_and_retry(lab, cluster.nodes)


def test_a_module_file_reads_a_list(lab):
    site = Site(lab, {"/": Reply("<title>Home</title>")})
    write_list(lab, ["rank,url", f"1,{site.url}", f"2,{site.url}", "3,oops"], "top.csv")
    node = lab.node("node", {"modules": [module(start=[{"from": lab.directory / "top.csv"}])]})
    run(lab, "crawl", "--module", node.write_config(), *FAST, "-o", "rows.jsonl")
    found = sorted((row["input_columns"]["rank"], outcome(row)) for row in rows(lab))
    assert found == [("1", 200), ("2", 200), ("3", "invalid_url")]
    node.config["modules"][0]["nodes"][0] |= {"follow": ["css:a"], "fields": {"url": "css:a::text"}}
    errors = run(lab, "config", "check", node.write_config(), code=2).stderr
    assert "remove follow" in errors and "has the field url" in errors


def test_an_expired_session_is_reported_and_can_be_renewed(lab):
    form = "<title>Log in</title><form action=/login><input name=user><input type=password name=word>"
    pages = {"/": Reply("<title>Home</title>"), "/login": Reply(form), "/api": Reply(status=401)}
    site = Site(lab, pages | {"/old": redirect("/login"), "/inline": Reply(form), "/busy": Reply(status=503)})
    seen, paths = record_headers(site), ("/", "/login", "/api", "/old", "/inline", "/busy")
    inputs = write_list(lab, [site.url + path for path in paths])
    done = run(lab, "crawl", "--from", inputs, *LIST, *NO_RETRIES, "--header", "Cookie: sid=old")
    found = {row["input"].removeprefix(site.url): outcome(row) for row in rows(lab)}
    assert found == dict(zip(paths, (200, 200, 401, "http_4xx", "http_4xx", 503), strict=True)), found
    assert "login_required" in done.stderr and "session_refused" in done.stderr, done.stderr
    run(lab, "crawl", "--resume", "state", "--retry-failed", "--header", "cookie: sid=new")
    assert (seen[-1][0], seen[-1][1].get_all("Cookie")) == ("/busy", ["sid=new"]), seen[-1]

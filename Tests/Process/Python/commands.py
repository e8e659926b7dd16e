"""Spiders on the command line, in scripts and on a node."""

import csv
import json
import os
import re
import subprocess
import sys

import pyarrow.parquet
import pytest
from Python.support import (
    ENVIRONMENT,
    FLAGS,
    ROOT,
    WALK,
    Reply,
    children,
    crawl,
    environment,
    mocra,
    numbers,
    page,
    parsed,
    redirect,
    site,
    start,
    tree,
    wait_until,
    write_spider,
)

PLAIN = WALK + "parse = walk\n"


def python(lab, *arguments):
    """Runs Python with this mocra in its PATH."""
    (lab.directory / "bin").mkdir()
    (lab.directory / "bin/mocra").symlink_to(lab.binary)
    variables = environment(
        PATH=f"{lab.directory}/bin:{os.environ['PATH']}", PYTEST_DISABLE_PLUGIN_AUTOLOAD="1"
    )
    done = subprocess.run(
        [sys.executable, *arguments], cwd=lab.directory, env=variables, capture_output=True, text=True
    )
    assert done.returncode == 0, done.stdout + done.stderr
    return done.stdout


def test_the_guide_s_first_spider(lab):
    def answer(request):
        if request.path == "/":
            return page("".join(f"<p class=product><a href=/{name}></a>" for name in ("Assam", "Sencha")))
        return page(f"<h1>{request.path[1:]}</h1>")

    url = site(lab, answer).url
    code = re.search(r"```python\n(.*?)```", (ROOT / "docs/guides/python.md").read_text(), re.DOTALL)[1]
    # As an editor on Windows saves it.
    text = code.replace("https://shop.example", url).replace("\n", "\r\n")
    (lab.directory / "my shop.py").write_bytes(text.encode("utf-8-sig"))
    crawl(lab, "my shop.py", "-o", "products.parquet", "-o", "products.csv")
    expected = [{"name": name, "source": f"{url}/"} for name in ("Assam", "Sencha")]
    assert (
        pyarrow.parquet.read_table(lab.directory / "products.parquet", columns=["name", "source"]).to_pylist()
        == expected
    )
    rows = csv.DictReader((lab.directory / "products.csv").read_text().splitlines())
    assert [{"name": row["name"], "source": row["source"]} for row in rows] == expected


def test_output_environment_settings_and_state(lab):
    server = tree(lab, 7)
    body = """
custom_settings = {"USER_AGENT": "teapot/1", "DEPTH_LIMIT": 1, "DOWNLOAD_DELAY": 500, "FEEDS": {}}
seen = set()
def parse(self, response):
    print("a stray print")
    self.seen.add(response.url)
    self.crawler.stats.inc_value("pages")
    yield {"n": -1, "variables": sorted(os.environ), "input": sys.stdin.read(), "text": self.text}
    yield response.follow("mailto:someone@example.org")
    yield from self.walk(response)
def closed(self, reason):
    print("closed:", reason)
"""
    secrets = {"AWS_SECRET_ACCESS_KEY": "x", "MOCRA_API__API_KEY": "k" * 40, "PASSED": "1"}
    arguments = ["-a", "text=-a=b", "--spider-env", "PASSED", "--no-state"]
    run = crawl(lab, write_spider(lab, WALK + body, server.url), *arguments, **secrets)
    assert numbers(run.items) == [-1, -1, -1, 0, 1, 2], run.log
    first = run.items[0]
    assert set(first["variables"]) & set(secrets) == {"PASSED"} and (first["input"], first["text"]) == (
        "",
        "-a=b",
    )
    assert {request.headers["User-Agent"] for request in server.seen} == {"teapot/1"}
    assert run.warnings == ["spider_env_withheld", "spider_invalid_url", "spider_state"], run.log
    for text in ("a stray print", "closed: finished", "pages = 3", "self.seen", "FEEDS has no effect"):
        assert text in run.log, run.log


def test_large_pages_and_outputs_with_several_workers(lab):
    url = site(lab, lambda request: page("é" * 200_000)).url
    body = """
def start(self):
    return (Request(f"{self.site}/{n}") for n in range(3))
def parse(self, response):
    yield {"text": response.text[-200_000:]}
    yield from ({"n": n} for n in range(1_500))
"""
    run = crawl(lab, write_spider(lab, body), "-a", f"site={url}", "--spider-workers", 2, "--concurrency", 6)
    items = run.items
    assert [item["text"] for item in items if "text" in item] == ["é" * 200_000] * 3
    assert numbers(item for item in items if "n" in item) == sorted([*range(1_500)] * 3)


def test_dont_filter_survives_a_redirect(lab):
    url = site(lab, lambda request: page("") if request.path == "/1" else redirect("/1")).url
    body = """
def parse(self, response):
    return [response.follow(path, self.item, dont_filter=True) for path in ("/2", "/3")]
def item(self, response):
    yield {"n": 1}
"""
    assert numbers(crawl(lab, write_spider(lab, body, url)).items) == [1, 1]


def test_a_callback_takes_the_redirects_that_it_asks_for(lab):
    def answer(request):
        if request.path == "/refresh":
            return page('<meta http-equiv="refresh" content="0; url=/end">')
        return page("") if request.path in ("/0", "/end") else redirect("/end")

    body = """
def parse(self, response):
    yield response.follow("/listed", self.item, meta={"handle_httpstatus_list": [302]})
    yield response.follow("/other", self.item, meta={"handle_httpstatus_list": [301]})
    yield response.follow("/refresh", self.item, meta={"dont_redirect": True})
    yield response.follow("/error", meta={"dont_redirect": True}, errback=self.failed)
def item(self, response):
    yield {"page": f"{response.url.rpartition('/')[2]} {response.status}"}
def failed(self, failure):
    return self.item(failure.value.response)
"""
    items = crawl(lab, write_spider(lab, body, site(lab, answer).url)).items
    assert sorted(item["page"] for item in items) == ["end 200", "error 302", "listed 302", "refresh 200"]


def test_a_spider_gets_the_encoding_that_mocra_detects(lab):
    texts = {
        "/0": ("Мы продаём свежий чай и кофе с доставкой по всему городу. ", "cp1251"),
        "/1": ("これはおいしいお茶です。", "shift_jis"),
    }
    replies = {path: Reply(text.encode(name) * 9, type="text/html") for path, (text, name) in texts.items()}
    url = site(lab, lambda request: replies[request.path]).url
    body = "def parse(self, response):\n    yield {'text': response.text}\n    yield response.follow('/1')\n"
    items = crawl(lab, write_spider(lab, body, url)).items
    assert [item["text"] for item in items] == [text * 9 for text, _ in texts.values()], items


@pytest.mark.variants
def test_each_scheduled_run_loads_the_spider_again(lab):
    server = tree(lab, 1)
    body = PLAIN + "custom_settings = {'USER_AGENT': open('agent').read()}\n"
    (lab.directory / "agent").write_text("one")
    start(lab, "crawl", "--spider", write_spider(lab, body, server.url), "--every", "@every 1s", *FLAGS)
    wait_until("the first run", lambda: server.seen)
    (lab.directory / "next").write_text("two")
    (lab.directory / "next").replace(lab.directory / "agent")
    wait_until("the new setting", lambda: server.seen[-1].headers["User-Agent"] == "two")


def test_changes(lab):
    prices = {"a": 1, "b": 2}
    url = site(lab, lambda request: page(json.dumps(prices))).url
    body = """
item_key = ["sku"]
def parse(self, response):
    import json
    return [{"sku": sku, "price": n} for sku, n in json.loads(response.text.partition("<body>")[2]).items()]
"""
    spider = write_spider(lab, body, url)
    assert len(crawl(lab, spider, "--changes").items) == 2
    prices["b"] = 3
    (item,) = crawl(lab, spider, "--changes").items
    assert (item["sku"], item["price"], item["change"]) == ("b", 3, "changed"), item


def test_what_cannot_run_is_refused(lab):
    files = {
        "old.py": "import sys\nsys.modules['scrapy'] = None\nimport scrapy\n",
        "syntax.py": "def (:\n",
        "module.toml": "[[modules]]\nname = 'test'\nspider = 'marker.py'\n",
        "marker.py": "open('ran', 'w')\n",
    }
    for name, text in files.items():
        (lab.directory / name).write_text(text)
    for arguments, message in [
        (["crawl", "--spider", "old.py"], "install mocra-crawler[scrapy]"),
        (["crawl", "--spider", "."], "neither a Python file nor a Scrapy project"),
        (["crawl", "--spider", "syntax.py"], 'syntax.py", line 1'),
        (["crawl", "--spider", "missing.py"], "missing.py cannot be read"),
        (["crawl", "--spider", "old.py", "--python", "/bin/false"], "lacks the package mocra-crawler"),
        (["crawl", "-a", "b=c", "http://127.0.0.1/"], "require --spider"),
        (["crawl", "--module", "module.toml"], "a module file cannot name code"),
        (["crawl", "--config", "module.toml"], "a module file cannot name code"),
        (["check", "module.toml"], "a module file cannot name code"),
    ]:
        log = mocra(lab, *arguments, code=2).log
        assert message in log, log
    assert "spider " in mocra(lab, "config", "check", "module.toml").output
    assert not (lab.directory / "ran").exists() and not (lab.directory / ".mocra").exists()


def test_crawl_and_scrape_in_a_script(lab):
    url = tree(lab, 7).url
    script = write_spider(lab, PLAIN, url)
    calls = f"""
print(sorted(item["n"] for item in crawl(Test, *{FLAGS!r})))
print(next(crawl(Test, *{FLAGS!r})))
print(next(crawl(Test, "-a", "start_urls={url}/5", *{FLAGS!r})))
print(scrape({url + "/6"!r}, "--allow-private").strip())
try:
    list(crawl(Test, "--depth", "many"))
except CrawlError as error:
    print(error.exit_code)
"""
    lines = python(lab, "-c", script.read_text() + calls).splitlines()
    assert lines == [str(list(range(7))), "{'n': 0}", "{'n': 5}", "# 6", "2"], lines


def test_a_new_project(lab):
    mocra(lab, "new", "tea_shop", "--python")
    assert "1 passed" in python(lab, "-m", "pytest", "-p", "no:cacheprovider", "tea_shop")
    spider = lab.directory / "tea_shop/spider.py"
    text = spider.read_text().replace("https://docs.example.org/", tree(lab, 3).url + "/0")
    spider.write_text(text.replace("docs.example.org", "127.0.0.1"))
    assert sorted(item["title"] for item in crawl(lab, spider).items) == ["0", "1", "2"]


def test_runs_tasks_and_streams_on_a_node(lab):
    url = tree(lab, 7).url
    body = """
def parse(self, response):
    for value in self.walk(response):
        if isinstance(value, dict):
            value.update(by=self.label, meta=response.meta.get("task_meta"))
        yield value
"""
    module = {"name": "test", "spider": write_spider(lab, WALK + body, url), "args": {"label": 7}}
    node = lab.node("node", {"modules": [module | {"cron": "0 0 29 2 *", "stream": True}]})
    node.environment = ENVIRONMENT
    node.start()

    def items(run):
        return parsed((node.data / "runs" / run / "items.jsonl").read_text())

    for fields, expected in (({}, range(7)), ({"seeds": [f"{url}/2"]}, [2, 5, 6])):
        run = node.dispatch("test", **fields)
        node.wait_for_run(run)
        assert numbers(items(run)) == list(expected) and {item["by"] for item in items(run)} == {"7"}
        assert not children(node.process), "a worker has outlived its run"

    task = {"id": "t", "url": f"{url}/1", "meta": {"tea": "green"}}
    run = wait_until("the stream", lambda: node.post("/tasks/batch", {"module": "test", "tasks": [task]}))
    run = run["run_id"]
    wait_until(
        "the task's items", lambda: list(node.data.glob(f"runs/{run}/items.jsonl")) and len(items(run)) == 3
    )
    assert [(item["task_id"], item["meta"]) for item in items(run)] == [("t", {"tea": "green"})] * 3

    (lab.directory / "marker.py").write_text(f"open({str(lab.directory / 'ran')!r}, 'w')")
    marker = str(lab.directory / "marker.py")
    for fields in ({"module": marker}, {"module": "test", "spider": marker}):
        assert node.request("POST", "/tasks/dispatch", fields).status in (400, 404, 422)
    assert not (lab.directory / "ran").exists()

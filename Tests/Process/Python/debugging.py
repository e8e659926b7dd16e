"""One callback on one page."""

import os
import pty
import shutil
from pathlib import Path

import pytest
from Python.support import crawl, environment, mocra, page, site, write_spider

BODY = """
custom_settings = {"USER_AGENT": "teapot/1"}
def product(self, response, source=None):
    name = response.css("h1::text").get()
    yield {"name": name, "source": source, "label": self.label}
    yield response.follow("/next", self.product)
    if name == "Broken":
        raise KeyError("price")
def parse(self, response):
    name = response.css("h1::text").get()
    breakpoint()
    yield {"name": name}
"""


def test_a_callback_gets_a_fetched_or_a_saved_page(lab):
    server = site(lab, lambda request: page("<h1>Assam</h1>"))
    command = ["parse", server.url, "--spider", write_spider(lab, BODY), "-a", "label=a", "--allow-private"]
    run = mocra(lab, *command, "--callback", "product", "--cb-kwargs", '{"source": 7}')
    assert run.items == [{"name": "Assam", "source": 7, "label": "a"}], run.log
    assert run.log == f"→ product: GET {server.url}/next\n", run.log
    assert [request.headers["User-Agent"] for request in server.seen] == ["teapot/1"]

    (lab.directory / "saved.html").write_text("<h1>Broken</h1>")
    run = mocra(lab, *command, "--callback", "product", "--file", "saved.html", code=1)
    assert len(run.items) == 1 and "KeyError: 'price' (spider.py:13)" in run.log, run.log
    assert "does not have" in mocra(lab, *command, "--callback", "missing", code=2).log
    assert "--meta: accepted" in mocra(lab, *command, "--meta", "[]", code=2).log
    assert len(server.seen) == 1


def test_a_breakpoint_stops_in_a_terminal_but_not_in_a_crawl(lab):
    url = site(lab, lambda request: page("<h1>Assam</h1>")).url
    spider = write_spider(lab, BODY, url)
    process, terminal = pty.fork()
    if process == 0:
        os.execve(lab.binary, ["mocra", "parse", url, "--spider", spider, "--allow-private"], environment())
    lab.callback(os.close, terminal)

    def read_until(text):
        shown = b""
        while text not in shown:
            shown += os.read(terminal, 4096)

    read_until(b"(Pdb)")
    os.write(terminal, b"p name.upper()\n")
    read_until(b"'ASSAM'")
    os.write(terminal, b"continue\n")
    read_until(b'{"name":"Assam"}')
    assert os.waitpid(process, 0)[1] == 0

    run = crawl(lab, spider)
    assert run.items == [{"name": "Assam"}] and "mocra parse --spider" in run.log, run.log


@pytest.mark.variants
def test_a_scrapy_project_s_pipelines_run_only_on_request(lab):
    shutil.copytree(Path(__file__).with_name("project"), lab.directory, dirs_exist_ok=True)
    server = site(lab, lambda request: page("<h1>Tee</h1>"))
    command = ["parse", f"{server.url}/tea/1", "--spider", "Site.Map", "-a", "site=", "--callback", "tea"]
    for flags in ([], ["--pipelines"]):
        run = mocra(lab, *command, "--allow-private", *flags)
        assert run.items == [{"name": "Tea", "depth": 0, "source": "tea/1"}], run.log
        assert (lab.directory / "archive.txt").exists() == bool(flags)
    assert server.seen[0].headers["X-Token"] == "Site.Map"

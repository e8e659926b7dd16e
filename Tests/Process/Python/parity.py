"""Five typical spiders.

With --scrapy, each also runs under Scrapy, with only its imports changed, and must give the same items.
"""

import gzip
import json
import re
import subprocess
import threading
from pathlib import Path

import pytest
from Python.support import Reply, crawl, data, environment, page, parsed, redirect, site

pytestmark = pytest.mark.python

SCRAPY_MODULES = {
    "DownloadTimeoutError": "scrapy.exceptions",
    "HttpError": "scrapy.spidermiddlewares.httperror",
    "JsonRequest": "scrapy.http",
    "SitemapSpider": "scrapy.spiders",
}


def scrapy_imports(match):
    names = match[1].split(", ")
    return "\n".join(f"from {SCRAPY_MODULES.get(name, 'scrapy')} import {name}" for name in names)


def ordered(items):
    return sorted(items, key=lambda item: json.dumps(item, sort_keys=True))


def check(lab, name, url, expected):
    path = Path(__file__).with_name("spiders") / f"{name}.py"
    run = crawl(lab, path, "-a", f"site={url}")
    assert ordered(run.items) == ordered(expected), (run.items, run.log)
    if not lab.options.scrapy:
        return
    copy = lab.directory / "ported.py"
    copy.write_text(re.sub(r"from mocra_crawler import (.*)", scrapy_imports, path.read_text()))
    command = [
        lab.options.scrapy,
        "-m",
        "scrapy",
        "runspider",
        copy,
        "-a",
        f"site={url}",
        "-o",
        "-:jsonlines",
    ]
    command += ["-s", "TELNETCONSOLE_ENABLED=0", "-s", "REMOTE_CONTROL_ENABLED=0"]
    done = subprocess.run(command, capture_output=True, text=True, env=environment(), timeout=120)
    assert ordered(parsed(done.stdout)) == ordered(run.items), (done.stdout, done.stderr)


def product(request):
    number = int(request.path.rpartition("/")[2])
    return page(f"<h1>Thé {number}</h1><p class=price>€ {number}.50", encoding="cp1252")


def test_list_and_detail(lab):
    def answer(request):
        if request.path.startswith("/product/"):
            return product(request)
        number = int(request.path.rpartition("/")[2])
        own = range(number * 10, number * 10 + 3)
        links = [f"<p class=product><a href=' {n}#top '>Thé {n}</a></p>" for n in [*own, own[0]]]
        more = [f"/list/{min(number + 1, 3)}", "/list/1", f"http://localhost:{port}/list/9"]
        links += [f"<a class=more href={link}></a>" for link in more]
        return page("<base href=/product/><a class=more></a>" + "".join(links))

    url = site(lab, answer).url
    port = url.rpartition(":")[2]
    numbers = [first + offset for first in (10, 20, 30) for offset in range(3)]
    items = [{"name": f"Thé {n}", "source": f"{url}/list/{n // 10}", "price": n + 0.5} for n in numbers]
    check(lab, "catalogue", url, items)


def test_json_cursor(lab):
    def answer(request):
        first = json.loads(request.body)["after"] or 0
        rows = [{"id": 2**63 + n, "tags": ["\n", "😀"]} for n in range(first, first + 2)]
        return data({"rows": rows, "next": first + 2 if first < 4 else None})

    trails = [[], [2], [2, 4]]
    items = [
        {"id": 2**63 + n, "tags": ["\n", "😀"], "trail": trails[n // 2], "depth": n // 2} for n in range(6)
    ]
    check(lab, "cursor", site(lab, answer).url, items)


def test_login(lab):
    form = """<form action=session method=post><input type=hidden name=token value=t1><input name=user>
        <input type=password name=password><input type=checkbox name=spam>
        <input type=checkbox name=stay checked>
        <select name=lang><option>de<option selected>en</select><button name=go value=1>Go</button></form>"""
    fields = {"token": "t1", "user": "zoë", "password": "a&b=c", "stay": "on", "lang": "en", "go": "1"}

    def answer(request):
        if request.cookies.get("consent") != "yes":
            return Reply(status=400)
        if request.path == "/login":
            return page(form, **{"Set-Cookie": "csrf=t1"})
        if request.path == "/session":
            is_right = request.form == fields and request.cookies.get("csrf") == "t1"
            return redirect("/account", cookie="user=1") if is_right else Reply(status=400)
        if "user" not in request.cookies:
            return Reply(status=401)
        return page(f"<h1>{request.path}</h1><a href=/order/a></a><a href=/order/b></a>")

    url = site(lab, answer).url
    orders = [{"order": f"/order/{name}", "type": "text/html; charset=utf-8"} for name in "ab"]
    check(lab, "login", url, [{"greeting": "/account", "via": [f"{url}/session"]}, *orders])


def test_sitemap(lab):
    def sitemap(root, entry, rows):
        entries = "".join(f"<{entry}><loc>{url}{path}</loc>{rest}</{entry}>" for path, rest in rows)
        namespace = 'xmlns="http://www.sitemaps.org/schemas/sitemap/0.9"'
        return f'<?xml version="1.0"?><{root} {namespace}>{entries}</{root}>'.encode()

    def answer(request):
        if request.path == "/index.xml":
            rows = [("/products.xml.gz", ""), ("/other.xml", "")]
            return Reply(sitemap("sitemapindex", "sitemap", rows), type="application/xml")
        if request.path == "/other.xml":
            return Reply(sitemap("urlset", "url", [("/product/9", "")]), type="application/xml")
        if request.path == "/products.xml.gz":
            rows = [(f"/product/{n}", f"<lastmod>{2018 + n}-01-01</lastmod>") for n in range(5)]
            body = sitemap("urlset", "url", [*rows, ("/about/7", "")])
            return Reply(gzip.compress(body), type="application/x-gzip")
        return product(request)

    url = site(lab, answer, robots="User-agent: *\nDisallow:\nSitemap: /index.xml\n").url
    check(lab, "listed", url, [{"name": f"Thé {n}"} for n in (2, 3, 4)])


def test_errbacks(lab):
    ended = threading.Event()
    lab.callback(ended.set)

    def answer(request):
        if request.path == "/slow":
            ended.wait()
        if request.path == "/refresh":
            return page('<meta http-equiv="refresh" content="0; url=/status/201">')
        return Reply("text", status=int(request.path.partition("/status/")[2] or 200))

    url = site(lab, answer).url
    handled = [("status/200", 200), ("status/410", 410), ("refresh", 201)]
    items = [{"path": path, "status": status, "url": f"{url}/status/{status}"} for path, status in handled]
    items += [{"path": f"status/{status}", "error": status} for status in (404, 500, 503)]
    check(lab, "errbacks", url, [*items, {"path": "slow", "error": "timeout"}])

"""A Scrapy spider in one file, under either engine."""

import json
import subprocess
import textwrap

from Python.support import crawl, environment, parsed

HEAD = """
import asyncio, json, os, scrapy, sqlite3, time
from scrapy import Request, signals
from scrapy.utils.defer import maybe_deferred_to_future
SITE = {url!r}
SETTINGS = {{}}
{head}
class Lone(scrapy.Spider):
    name = "lone"
    start_urls = [SITE + "/0"]
    custom_settings = SETTINGS

    def item(self, response):
        yield {{"url": response.url.removeprefix(SITE), "status": response.status, "text": response.text}}

    parse = item
"""


def write(lab, url, source):
    """`source` has the top of the file, a line `---`, and the rest of the spider's class."""
    head, _, body = source.partition("---\n")
    (lab.directory / "lone.py").write_text(HEAD.format(url=url, head=head) + textwrap.indent(body, "    "))


def under_mocra(lab, *arguments, **options):
    return crawl(lab, "lone.py", "--python", lab.options.python, *arguments, **options)


def under_scrapy(lab, *arguments):
    settings = ["-s", "TELNETCONSOLE_ENABLED=0", "-s", "REMOTE_CONTROL_ENABLED=0"]
    command = [lab.options.python, "-m", "scrapy", "runspider", "lone.py", *settings, *arguments]
    done = subprocess.run(command, cwd=lab.directory, env=environment(), capture_output=True, text=True)
    assert done.returncode == 0, done.stderr
    return parsed(done.stdout)


def unordered(items):
    return sorted(json.dumps(item, sort_keys=True) for item in items)

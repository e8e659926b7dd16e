"""What Scrapy's spiders expect from the parts of Scrapy that mocra replaces."""

import json
import re
import subprocess
from pathlib import Path

import pytest
from Python.lone import under_mocra, write
from Python.support import Reply, site

pytestmark = pytest.mark.python

# mocra applies these keys of `meta`.
APPLIED = """allow_offsite cookiejar dont_redirect dont_retry download_timeout handle_httpstatus_all
    handle_httpstatus_list max_retry_times proxy skip_dupefilter_once""".split()
# Scrapy's parts set these for each other, or for a callback.
OF_SCRAPY = """cache_timestamp cached_response delayed download_latency is_start_request redirect_reasons
    redirect_times redirect_ttl redirect_urls retry_times""".split()
REPLACED = """core/**/*.py downloadermiddlewares/*.py extensions/throttle.py extensions/httpcache.py
    pqueues.py utils/_download_handlers.py utils/request.py""".split()
KEY = re.compile(
    r'meta(?:\.get\(|\.pop\(|\.setdefault\(|\[)\s*"([a-z]\w+)"|"([a-z]\w+)" (?:not )?in \w+\.meta'
)


def test_each_meta_key_of_the_installed_scrapy_is_applied_or_reported(lab):
    code = "import scrapy; print(scrapy.__path__[0])"
    root = Path(subprocess.check_output([lab.options.python, "-c", code], text=True).strip())
    # HttpAuthMiddleware runs as it does in Scrapy.
    files = [path for part in REPLACED for path in root.glob(part) if path.stem != "httpauth"]
    keys = {"".join(match) for path in files for match in KEY.findall(path.read_text())}
    keys -= {*APPLIED, *OF_SCRAPY}
    assert "bindaddress" in keys
    write(
        lab,
        site(lab, lambda _: Reply("ok")).base_url,
        "---\ndef parse(self, _):\n    yield Request(SITE + '/1', self.item, meta=json.loads(self.keys))",
    )
    # A summary names a limited number of subjects for each warning.
    for part in (sorted(keys)[start::2] for start in (0, 1)):
        log = under_mocra(lab, "-a", "keys=" + json.dumps(dict.fromkeys(part, 1))).log
        assert sorted(re.findall(r"spider_meta_ignored (\w+)", log)) == part


def test_a_request_may_skip_the_duplicate_filter_once(lab):
    source = """---
def parse(self, response):
    yield Request(SITE + "/0", self.again, meta={"skip_dupefilter_once": True})
def again(self, response):
    yield {"left": "skip_dupefilter_once" in response.meta}
    yield Request(SITE + "/1", self.item)
    yield Request(SITE + "/1", self.item, meta={"skip_dupefilter_once": True})
    yield Request(SITE + "/1", self.item)
"""
    write(lab, site(lab, lambda _: Reply("ok")).base_url, source)
    items = under_mocra(lab).items
    assert items[0] == {"left": False} and len(items) == 3


def test_a_sitemap_spider_gets_the_sitemaps_of_robots_txt(lab):
    def answer(request):
        name = request.path.removesuffix(".xml")
        listing = f"<urlset><url><loc>{server.base_url}{name}</loc></url></urlset>"
        return Reply(listing, "application/xml") if name != request.path else Reply("ok")

    server = site(lab, answer, "Sitemap: /named.xml")
    (lab.directory / "lone.py").write_text(f"""
from scrapy.spiders import SitemapSpider
class Maps(SitemapSpider):
    name, custom_settings = "maps", dict(ROBOTSTXT_OBEY=True)
    sitemap_urls = ["{server.base_url}/robots.txt", "{server.base_url}/own.xml"]
    def parse(self, response):
        yield dict(name=response.url.rpartition("/")[2])
""")
    run = under_mocra(lab)
    assert sorted(item["name"] for item in run.items) == ["named", "own"] and not run.warnings

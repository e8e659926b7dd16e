import gzip

import pytest
from mocra_crawler import SitemapSpider
from mocra_crawler.testing import call, page

URL = "https://shop.example/"
SITEMAP = f"<urlset><url><loc> {URL}a?b=1&amp;c=2 </loc></url><!-- --><url><loc>{URL}d</loc></url></urlset>"


def read(body, **attributes):
    output = call(SitemapSpider("test", **attributes).parse_sitemap_file, page(URL + "sitemap.xml", body))
    return [request.url.removeprefix(URL) for request in output.requests], len(output.warnings)


@pytest.mark.parametrize(
    "body",
    [
        SITEMAP.encode(),
        gzip.compress(SITEMAP.encode()),
        f"\r\n<?xml version='1.0'?>{SITEMAP}".encode("utf-8-sig"),
        SITEMAP.replace("&amp;", "&").encode(),
        f"{URL}a?b=1&c=2\r\n\r\n{URL}d\r\n".encode("utf-8-sig"),
    ],
)
def test_formats(body):
    assert read(body) == (["a?b=1&c=2", "d"], 0)


@pytest.mark.parametrize("body", [b"", b"<html>Not found</html>", b"\x1f\x8bgarbage"])
def test_other_content_is_reported(body):
    assert read(body) == ([], 1)


def test_a_truncated_sitemap_gives_its_start_and_a_warning():
    assert read(SITEMAP.partition("<!--")[0].encode()) == (["a?b=1&c=2"], 1)


def test_entities_are_not_read(tmp_path):
    (tmp_path / "secret").write_text("secret")
    head = f'<!DOCTYPE urlset [<!ENTITY e SYSTEM "file://{tmp_path}/secret">]>'
    assert read(f"{head}<urlset><url><loc>{URL}&e;</loc></url></urlset>".encode())[0] == [""]


def test_alternate_links():
    body = f"<urlset xmlns:x='urn:x'><url><loc>{URL}en</loc><x:link href='{URL}de'/></url></urlset>".encode()
    assert read(body)[0] == ["en"] and read(body, sitemap_alternate_links=True)[0] == ["en", "de"]

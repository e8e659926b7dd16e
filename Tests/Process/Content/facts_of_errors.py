"""`response:` selectors on a site's redirects and errors."""

from Content.sites import Lab, Site, crawl, links, redirect


def test_redirects_and_errors_have_their_facts(lab: Lab) -> None:
    site = Site(lab, {"/": links("/old", "/gone"), "/old": redirect("/")})
    items, _ = crawl(lab, site, "--select=facts=response:$", "--select=text=regex:.+")
    assert items["/old"]["facts"]["headers"]["location"] == "/"
    assert items["/gone"]["facts"]["address"] == "127.0.0.1" and "text" not in items["/gone"]

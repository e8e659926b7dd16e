"""A member's crawl of a real application reads every page, stays logged in and changes nothing."""

import pytest
from Applications.installations import MediaWiki, WordPress
from Content.sites import FAST, read_items, run

TITLES = [f"Note {letter}" for letter in "ABCDEFGHIJKL"]


@pytest.mark.slow
@pytest.mark.applications
@pytest.mark.unshare("--net")
@pytest.mark.parametrize("kind", [WordPress, MediaWiki])
def test_a_member_reads_all_and_changes_nothing(lab, kind):
    site = kind(lab, TITLES)
    session = site.session()
    before = site.state()
    flags = ("--max-pages", "250", "--content", "text", "--keep-noindex", "-o", "pages.jsonl")
    done = run(lab, "crawl", site.url, *session, *FAST, *flags)
    assert site.state() == before
    assert "action_links" in done.stderr and "logout" not in site.log.read_text().lower()
    text = str(read_items(lab.directory / "pages.jsonl"))
    assert [title for title in TITLES if f"All about {title}." not in text] == []

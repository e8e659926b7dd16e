"""`--list --check-links`."""

import json

from Content.sites import FAST, Reply, Site, links, read_items, redirect, run


def test_a_list_checks_its_inputs_and_their_links_but_goes_no_further(lab):
    other = Site(lab, {"/": links("/gone")}, "127.0.0.2")
    home = links("/fine", "/fine#nowhere", "/broken", "/second", "/skipped").body + '<img src="/logo.png">'
    pages = {"/": Reply(home), "/fine": links("/deep"), "/second": links("/"), "/away": redirect(other.url)}
    site = Site(lab, pages)
    inputs = [site.url + path for path in ("/", "/second", "/away", "/missing")] + ["n/a"]
    (lab.directory / "list.txt").write_text("\n".join(inputs))
    flags = (*FAST, "--from=list.txt", "--list", "--check-links", "--exclude=skipped", "--json")
    for storage in ("--state=state", "--no-state"):
        report = json.loads(run(lab, "crawl", *flags, storage, "-o", "rows.jsonl", code=3).stdout)["links"]
        assert {each["url"].removeprefix(site.url): each["referrers"] for each in report["broken"]} == {
            "/broken": [site.url + "/"],
            "/fine#nowhere": [site.url + "/"],
            "/logo.png": [site.url + "/"],
            "/missing": ["(seed)"],
            other.url + "/gone": [other.url + "/"],
        }
        assert sorted(row["input"] for row in read_items(lab.directory / "rows.jsonl")) == sorted(inputs)
    assert not {"/deep", "/skipped"} & set(site.paths)

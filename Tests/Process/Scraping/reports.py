"""Nothing fails quietly."""

import gzip
import json
import re

from Scraping.rig import LIST, Case, Reply, page, rows, step


def chain(request):
    number = int(request.path[1:] or 0)
    return page(
        rows(["a"]) + (f'<a href="/{number + 1}">next</a>' if number < 3 else "") + "<b>b</b>" * (not number)
    )


class Reports(Case):
    def unmatched(self, run):
        return re.findall(r"(?m)^warning +selector_unmatched \w+/(.*?) \(", run.log)

    def test_selectors_that_never_match(self):
        steps = (
            'fields = { a = "css:li", b = "css:i" }\nfollow = [{ css = "a", to = "other" }, { css = "u" }]'
        )
        run = self.scrape(self.site(chain), steps + step("other", 'each = "css:tr"\npaginate = "css:.next"'))
        expected = ["first field b", "first follow[1]", "other each", "other paginate"]
        self.assertEqual(self.unmatched(run), expected, run.log)

    def test_match_before_a_resume_counts(self):
        arguments = ["--select", "b=css:b", "--select", "i=css:i", "--max-pages", "2"]
        self.crawl(self.site(chain).url, *arguments, state="state")
        run = self.mocra("crawl", "--resume", "state", "--max-pages", "9")
        self.assertEqual((len(run.items), self.unmatched(run)), (2, ["page --select i"]), run.log)

    def test_failed_select(self):
        site = self.site(lambda request: Reply("[" * 2_000 + "]" * 2_000, type="application/json"))
        self.assertIn("selector_failed", self.crawl(site.url, "--select", "id=json:$.id").warnings)

    def test_follow_rel(self):
        links = "<link rel=alternate hreflang=de href=/de><link rel=canonical href=/main>"
        site = self.site(lambda request: page(links))
        for relations, paths in [
            ([], [""]),
            (["hreflang"], ["", "de"]),
            (["hreflang=fr", "canonical"], ["", "main"]),
        ]:
            run = self.crawl(site.url, *(f"--follow-rel={relation}" for relation in relations))
            self.check(run, "url", [f"{site.url}/{path}" for path in paths])

    def test_refused_detail_page(self):
        site = self.site(lambda request: chain(request) if request.path == "/" else Reply(status=403))
        self.check(self.scrape(site, LIST + 'follow = ["css:a"]'), "text", "a", ["pages_failed"])

    def test_fetch_writes_a_large_file(self):
        body = bytes(range(256)) * (48 << 10)
        site = self.site(lambda request: Reply(body, type="application/pdf"))
        run = self.mocra("fetch", site.url, "--allow-private")
        self.assertEqual((run.code, run.output == body), (0, True), run.log)
        cut = self.mocra("fetch", site.url, "--allow-private", "--show", "body", "--show", "timing")
        self.assertEqual((cut.code, "truncated" in cut.log), (1, True), cut.log)

    def test_json_array_across_a_resume(self):
        outputs = ["-o", "a.json", "-o", "b.json.gz", "-o", "c.jsonl"]
        self.crawl(self.site(chain).url, *outputs, "--max-pages", "2", state="state")
        self.assertEqual(len(json.loads((self.folder / "a.json").read_text())), 2)
        self.mocra("crawl", "--resume", "state", "--max-pages", "9")
        lines = [json.loads(line) for line in (self.folder / "c.jsonl").read_text().splitlines()]
        self.assertEqual(len(lines), 4)
        self.assertEqual(json.loads((self.folder / "a.json").read_text()), lines)
        self.assertEqual(json.loads(gzip.decompress((self.folder / "b.json.gz").read_bytes())), lines)

    def test_empty_json_array(self):
        run = self.scrape(self.site(lambda request: page("")), LIST, "-o", "-", "--output-array")
        self.assertEqual(json.loads(run.output), [])

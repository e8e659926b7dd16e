"""Generated shops with lists, shared detail pages, forms, redirects and expiring sessions.

On each, the items equal the truth or the summary has a warning. No item is ever wrong, and a site without a
fault gives no warning. SCRAPING_SEEDS=FIRST-LAST chooses the seeds.
"""

import os
import random
import shutil
from urllib.parse import urlencode

import pytest
from Scraping.logins import VALUES, Members
from Scraping.rig import Case, Reply, edge, page, redirect, step

PAGINATE = {
    "link": '"css:.next"',
    "header": '{ rel = "next" }',
    "button": '"css:.next"',
    "from zero": '{ page = "page" }',
    "from one": '{ page = "page" }',
    "offset": '{ page = "page", start = 0, step = 4 }',
}


class Shop:
    """Books by term, four to a page. Each links to one of three authors."""

    def __init__(self, seed):
        dice = random.Random(seed)
        self.paging = dice.choice(sorted(PAGINATE))
        self.search = dice.choice(["get", "post", "post and redirect", "session"])
        self.login = dice.choice([None, "module", "step"])
        self.fault = dice.choice([None, None, None, "refusal", "shift", "expiry" if self.login else None])
        self.encoding = dice.choice(["utf-8", "windows-1251"])
        self.detail_status = dice.choice([200, 301, 302])
        self.concurrency, self.state = dice.choice([1, 4]), dice.choice([None, f"state{seed}"])
        lifetime = dice.randint(12, 30) if self.fault == "expiry" else 10_000
        self.members = Members(dice.choice(["/login", "/gate"]), lifetime, dice.choice(["redirect", "next"]))
        terms = ["чай", "salt", "rice & co"][: dice.randint(1, 3)]
        self.books = {
            term: [(f"{term} {n}", dice.randrange(3)) for n in range(dice.randint(5, 13))] for term in terms
        }
        self.kept_term = None

    def __repr__(self):
        shown = {name: value for name, value in vars(self).items() if name not in ("books", "members")}
        return f"{shown} {self.members.path} {self.members.sends} {self.members.lifetime}"

    def truth(self):
        books = self.books.items()
        return sorted((term, title, f"Author {author}") for term, found in books for title, author in found)

    def __call__(self, request):
        if self.login and (reply := self.members.intercept(request)):
            return reply
        if request.path == "/":
            options = "".join(f"<option>{term}" for term in self.books)
            method = "get" if self.search == "get" else "post"
            form = f"<form method={method} action=/search><select name=q>{options}</select></form>"
            return page(form, encoding=self.encoding)
        if request.path.startswith("/authors/") and self.detail_status != 200:
            return redirect(request.path.replace("authors", "people"), self.detail_status)
        if request.path.startswith(("/authors/", "/people/")):
            return page(f"<h1>Author {request.path[-1]}</h1>")
        request.body = b"&".join([request.raw_query.encode(), request.body])
        fields = request.fields(self.encoding)
        if request.path == "/search" and self.search == "session":
            self.kept_term = fields["q"]
            return redirect("/results", 303)
        if request.path == "/search" and self.search == "post and redirect":
            return redirect("/results?" + urlencode({"q": fields["q"]}, encoding=self.encoding), 303)
        return self.results(request.path, fields)

    def results(self, path, fields):
        term = fields.get("q", self.kept_term)
        first, unit = {"from zero": (0, 1), "offset": (0, 4)}.get(self.paging, (1, 1))
        position = int(fields.get("page", first))
        index = (position - first) // unit
        if index == 1 and self.fault == "refusal":
            return Reply(status=403)
        start = index * 4 - (self.fault == "shift" and index > 0)
        found = self.books[term][start : start + 4]
        body = "".join(f'<li><a href="/authors/{author}">{title}</a>' for title, author in found)
        following = {**({} if self.search == "session" else {"q": term}), "page": position + unit}
        target = f"{path}?{urlencode(following, encoding=self.encoding)}"
        headers = {}
        if start + 4 < len(self.books[term]):
            hidden = "".join(
                f'<input type=hidden name={name} value="{value}">' for name, value in following.items()
            )
            button = f"<form method=post action={path}>{hidden}<button class=next>next</button></form>"
            body += "</ul>" + {"link": f'<a class=next href="{target}">next</a>', "button": button}.get(
                self.paging, ""
            )
            headers = {"Link": f'<{target}>; rel="next"'} if self.paging == "header" else {}
        return page("<ul>" + body, encoding=self.encoding, **headers)

    def module(self):
        """The steps, the seed's path and the module's own keys."""
        search = """emit = false
each = "css:option"
fields = { term = "css:::text" }
submit = { values = { q = "{{input.term}}" }, to = "list" }"""
        books = f"""emit = false
each = "css:li"
fields.term.value = "{{{{input.term}}}}"
fields.title = "css:a"
fields.link = {{ css = "a", type = "url" }}
paginate = {PAGINATE[self.paging]}"""
        author = """request = { url = "{{input.link}}" }
fields = { term = { value = "{{input.term}}" }, title = { value = "{{input.title}}" }, author = "css:h1" }"""
        rest = step("list", books) + step("author", author) + edge("list", "author")
        if self.login == "step":
            return (
                f'submit = {{ {VALUES}, to = "search" }}' + step("search", search) + rest,
                self.members.path,
                "",
            )
        return (
            search + rest,
            "/",
            f'login = {{ url = "URL{self.members.path}", {VALUES} }}' if self.login else "",
        )


@pytest.mark.variants
class GeneratedSites(Case):
    def test_items_equal_the_truth_or_the_summary_warns(self):
        first, last = map(int, os.environ.get("SCRAPING_SEEDS", "1-40").split("-"))
        for seed in range(first, last + 1):
            shop = Shop(seed)
            with self.subTest(seed=seed, shop=shop):
                steps, start, head = shop.module()
                site = self.site(shop)
                run = self.scrape(
                    site, steps, start=start, head=head, state=shop.state, concurrency=shop.concurrency
                )
                found = sorted((item["term"], item["title"], item["author"]) for item in run.items)
                self.assertLessEqual(set(found), set(shop.truth()), run.log)
                # A new session does not have the search of the old one.
                if shop.fault is None or shop.fault == "expiry" and shop.search != "session":
                    self.assertEqual((found, run.warnings, run.code), (shop.truth(), [], 0), run.log)
                else:
                    self.assertTrue(found == shop.truth() or run.warnings, run.log)
            if shop.state:
                shutil.rmtree(self.folder / shop.state, ignore_errors=True)

"""Requests that are work of their own, searches that the session holds, and forms."""

import json
import threading
import time

from Scraping.rig import LIST, SESSION, Case, Reply, data, edge, page, redirect, rows, step

TERMS = ["rice", "salt", "tea", "wine"]
TERM_STEP = 'emit = false\neach = "json:$[*]"\nfields = { term = "json:$" }'
RESULT = 'each = "css:li"\nfields = { term = { value = "{{input.term}}" }, text = "css:::text" }\n'
PAGED_RESULT = RESULT + 'paginate = "css:a.next"\n'
POST = 'request = { url = "URL/search", form = { q = "{{input.term}}" } }\n'
GET = 'request = { url = "URL/search?q={{input.term}}" }\n'
EVERY_RESULT = [(term, f"{term} {number}") for term in TERMS for number in (1, 2, 3)]


class SessionSearch:
    """Keeps the last term, and shows its results on three pages whose URLs do not name it."""

    def __init__(self, intercept=lambda term, number: None):
        self.term, self.intercept = None, intercept

    def __call__(self, request):
        if request.path == "/":
            return data(TERMS, **{"Set-Cookie": "sid=1"})
        if request.path == "/search":
            self.term = {**request.query, **request.form}["q"]
            time.sleep(0.01)
            return redirect("/results", 303)
        number = int(request.query.get("page", 1))
        more = f'<a class=next href="?page={number + 1}">next</a>' if number < 3 else ""
        return self.intercept(self.term, number) or page(rows([f"{self.term} {number}"]) + more)


def searching(request):
    return TERM_STEP + step("search", request + PAGED_RESULT) + edge("first", "search")


def pairs(items):
    return sorted((item["term"], item["text"]) for item in items)


class OwnWork(Case):
    def books(self, fields, **options):
        books = [{"title": f"Book {number}", "author": number % 2} for number in (0, 1, 2, 3, 4, 4)]

        def answer(request):
            if request.path.startswith("/authors/"):
                return redirect("/people/" + request.path[9:], 301)
            return data(books if request.path == "/" else {"name": request.path[8:]})

        steps = (
            'emit = false\neach = "json:$[*]"\nfields = { title = "json:$.title", author = "json:$.author" }'
        )
        author = f'request = {{ url = "URL/authors/{{{{input.author}}}}" }}\nfields = {{ {fields} }}'
        site = self.site(answer)
        return site, self.scrape(site, steps + step("author", author) + edge("first", "author"), **options)

    def test_items_share_a_detail_page(self):
        for state in (None, "state"):
            site, run = self.books('title = { value = "{{input.title}}" }, name = "json:$.name"', state=state)
            self.check(run, "title", [f"Book {number}" for number in (0, 1, 2, 3, 4, 4)])
        why = self.mocra("why", site.url + "/people/1", "--state", "state", "--json")
        self.assertEqual([history["fate"] for history in why.items], ["done"], why.log)

    def test_step_that_ignores_the_item_fetches_once(self):
        self.check(self.books('name = "json:$.name"')[1], "name", ["0", "1"])

    def test_each_step_fetches_a_link_once(self):
        site = self.site(lambda request: page('<a href="/">home</a><a href="/a">a</a><a href="/a">a</a>'))
        own = 'fields.url.value = "KEY {{page.url}}"\nfollow = ["css:a", { css = "a", to = "b" }]'
        steps = own.replace("KEY", "a") + step("b", own.replace("KEY", "b"))
        expected = [f"{key} {site.url}{path}" for key in "ab" for path in ("/", "/a")]
        for state in (None, "state"):
            self.check(self.scrape(site, steps, state=state), "url", expected)

    def test_each_term_gets_its_own_results(self):
        for index, request in enumerate((POST, GET)):
            for state in (None, f"state{index}"):
                with self.subTest(request=request, state=state):
                    site = self.site(SessionSearch())
                    run = self.scrape(site, searching(request), head=SESSION, state=state, concurrency=4)
                    self.assertEqual((pairs(run.items), run.warnings), (EVERY_RESULT, []), run.log)

    def test_results_behind_an_edge_or_a_link(self):
        def site():
            search = SessionSearch()
            link = page('<a href="/results">show</a>')
            return self.site(lambda request: link if search(request).status == 303 else search(request))

        results = step("results", 'request.url = "URL/results"\n' + PAGED_RESULT) + edge("search", "results")
        search = step("search", POST + 'emit = false\nfields.term.value = "{{input.term}}"')
        run = self.scrape(site(), TERM_STEP + search + results + edge("first", "search"), head=SESSION)
        self.assertEqual(pairs(run.items), EVERY_RESULT, run.log)
        search = step("search", POST + 'follow = [{ css = "a", to = "results" }]')
        results = step("results", LIST + 'paginate = "css:a.next"')
        run = self.scrape(site(), TERM_STEP + search + results + edge("first", "search"), head=SESSION)
        self.check(run, "text", [text for _, text in EVERY_RESULT])

    def test_next_page_drops_the_term_of_a_get_search(self):
        search = SessionSearch()

        def answer(request):
            if "q" in request.query:
                search.term = request.query["q"]
            if request.path != "/":
                request.path = "/results"
            return search(request)

        run = self.scrape(self.site(answer), searching(GET), head=SESSION, concurrency=4)
        self.assertEqual((pairs(run.items), run.warnings), (EVERY_RESULT, []), run.log)

    def test_nested_forms_and_rows_by_position(self):
        held = {}

        def answer(request):
            held.update(request.form)
            if request.path == "/":
                return data(TERMS)
            if request.path == "/search":
                return page("<form method=post action=/narrow><select name=side><option>n<option>s</select>")
            if request.path == "/narrow":
                return redirect("/results", 303)
            if request.path == "/results":
                return page(rows(f'<a href="/detail?row={row}">row</a>' for row in (0, 1)))
            return page(rows([f"{held['q']} {held['side']}{request.query['row']}"]))

        term = 'emit = false\nfields.term.value = "{{input.term}}"\n'
        sides = 'each = "css:option"\nfields.side = "css:::text"\nsubmit.values.side = "{{input.side}}"\n'
        steps = TERM_STEP + step("search", POST + term + sides + 'submit.to = "rows"')
        steps += step("rows", term + 'each = "css:li"\nfields.link = { css = "a", type = "url" }')
        steps += step("detail", 'request.url = "{{input.link}}"\n' + RESULT)
        steps += edge("first", "search") + edge("rows", "detail")
        expected = [(term, f"{term} {side}{row}") for term in TERMS for side in "ns" for row in (0, 1)]
        for state in (None, "state"):
            run = self.scrape(self.site(answer), steps, state=state, concurrency=4)
            self.assertEqual((pairs(run.items), run.warnings), (expected, []), run.log)

    def test_redirects_of_links_are_fetched_once(self):
        def answer(request):
            if request.path == "/back":
                return redirect("/")
            if request.path.startswith("/select/"):
                return redirect("/list")
            links = [f"/back?t={len(site.seen)}", "/select/tea", "/select/rice"]
            return page(rows([request.path]) + "".join(f'<a href="{link}"></a>' for link in links))

        site = self.site(answer)
        run = self.scrape(site, LIST + 'follow = ["css:a"]', "--max-pages", "50", head=SESSION)
        self.check(run, "text", ["/", "/list"], ["shared_redirect"])

    def test_cache_does_not_serve_session_results(self):
        site = self.site(SessionSearch())
        for _ in range(2):
            run = self.scrape(site, searching(GET), "--cache", "cache", "--cache-ttl", "1d", head=SESSION)
            self.assertEqual(pairs(run.items), EVERY_RESULT, run.log)

    def test_retried_result_is_not_overtaken(self):
        failures = {("rice", 1), ("tea", 2)}

        def fail_once(*place):
            if place in failures:
                failures.remove(place)
                return Reply(status=500)

        run = self.scrape(self.site(SessionSearch(fail_once)), searching(POST), head=SESSION, state="state")
        self.assertEqual(pairs(run.items), EVERY_RESULT, run.log)

    def test_requeued_result_repeats_its_search(self):
        broken = page("<ul><li></ul>")
        search = SessionSearch(lambda term, number: broken if (term, number) == ("rice", 1) else None)
        steps = searching(POST).replace('"css:::text"', '{ css = "::text", required = true }')
        run = self.scrape(self.site(search), steps, "-o", "items.jsonl", head=SESSION, state="state")
        self.assertEqual(run.code, 3, run.log)
        search.intercept = lambda term, number: None
        self.assertEqual(self.mocra("dlq", "requeue", "--all", "--state", "state").code, 0)
        self.assertEqual(self.mocra("crawl", "--resume", "state").code, 0)
        self.assertEqual(pairs(self.written()), EVERY_RESULT)

    def test_killed_search_resumes_with_its_own_results(self):
        reached, killed = threading.Event(), threading.Event()

        def stall(term, number):
            if number == 2 and not killed.is_set():
                reached.set()
                killed.wait()

        module = self.module(self.site(SessionSearch(stall)), searching(POST), head=SESSION)
        with self.start(*self.crawl_arguments(*module, "-o", "items.jsonl", state="state")) as process:
            self.assertTrue(reached.wait(120))
            process.kill()
        killed.set()
        self.assertEqual(self.mocra("crawl", "--resume", "state").code, 0)
        self.assertEqual(pairs(self.written()), EVERY_RESULT)

    def test_redirect_after_a_post_obeys_robots(self):
        site = self.site(SessionSearch(), robots="User-agent: *\nDisallow: /results")
        run = self.scrape(site, searching(POST), head=SESSION)
        self.assertEqual([request.path for request in site.seen], ["/"] + ["/search"] * 4)
        self.assertEqual(run.warnings, ["no_items", "redirect_refused"], run.log)

    def written(self):
        return [json.loads(line) for line in (self.folder / "items.jsonl").read_text().splitlines()]


class Forms(Case):
    FORM = """<base href="/app/"><form method=post action=find ATTRIBUTES>
        <input type=hidden name=token value=t1>
        <select name=city><option>Казань<option>Омск</select><input type=checkbox name=all checked>
        <input name=note>
        <button name=go value=list>List</button><button name=go value=map>Map</button></form>"""
    STEPS = """emit = false
each = "css:option"
fields = { city = "css:::text" }
submit = { values = { city = "{{input.city}}", note = "☕" }, button = "[value=map]", to = "result" }
""" + step("result", 'fields = { city = { value = "{{input.city}}" }, found = "css:p" }')

    def test_form_is_sent_as_by_a_browser(self):
        for page_encoding, attributes, sent_encoding, note in [
            ("utf-8", "", "utf-8", "☕"),
            ("windows-1251", "", "windows-1251", "&#9749;"),
            ("windows-1251", 'accept-charset="utf-8"', "utf-8", "☕"),
        ]:
            form = page(self.FORM.replace("ATTRIBUTES", attributes), encoding=page_encoding)
            site = self.site(
                lambda request, form=form: page("<p>yes") if request.path == "/app/find" else form
            )
            self.check(self.scrape(site, self.STEPS), "city", ["Казань", "Омск"])
            sent = site.seen[1]
            expected = {"token": "t1", "city": "Казань", "all": "on", "note": note, "go": "map"}
            self.assertEqual(list(sent.fields(sent_encoding).items()), list(expected.items()))
            self.assertEqual((sent.headers["Origin"], sent.headers["Referer"]), (site.url, site.url + "/"))

    def test_declared_form_uses_the_encoding_of_the_items_page(self):
        def answer(request):
            if request.path == "/":
                return page("<p>東京", encoding="shift_jis")
            return page(rows([request.fields("shift_jis")["q"]]))

        steps = (
            'emit = false\nfields = { term = "css:p" }'
            + step("search", POST + LIST)
            + edge("first", "search")
        )
        self.check(self.scrape(self.site(answer), steps), "text", ["東京"])

    def test_secret_is_not_sent_to_another_origin(self):
        other = self.site(lambda request: page(""))
        site = self.site(
            lambda request: page(f'<form method=post action="{other.url}"><input name=key></form>')
        )
        (self.folder / "secrets").mkdir()
        (self.folder / "secrets/key").write_text("hidden")
        steps = 'submit = { values = { key = "{{secret.key}}" }, to = "next" }' + step("next", LIST)
        run = self.scrape(site, steps, "--set", "crawler.request_max_retries=0")
        self.assertIn("the form has a secret", run.log)
        self.assertEqual(other.seen, [])

    def test_submit_must_not_form_a_cycle(self):
        self.module(self.site(lambda request: None), 'submit = { to = "first" }')
        self.assertIn("submit forms a cycle", self.mocra("check", "module.toml").log)

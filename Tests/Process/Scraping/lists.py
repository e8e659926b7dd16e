"""Pagination ends only for a stated reason."""

from urllib.parse import parse_qs

from Scraping.rig import LIST, SESSION, Case, Reply, data, page, redirect, rows

ALL = [f"row {number:02}" for number in range(19)]
JSON_LIST = 'each = "json:$.rows[*]"\nfields = { text = "json:$" }\n'


def part(index):
    return ALL[index * 5 : index * 5 + 5] if index >= 0 else []


def linked(request, last="", link='<a class="next" href="?page={}">next</a>'):
    number = int(request.query.get("page", 1))
    return page(rows(part(number - 1)) + (link.format(number + 1) if number < 4 else last))


class Pagination(Case):
    def test_offsets(self):
        for start, keys in [
            ("/", 'page = "at", start = 0, step = 5'),
            ("/?at=0", 'page = "at", step = 5'),
            ("/?at=0", 'page = "at"'),
            ("/", 'page = "at"'),
        ]:
            with self.subTest(start=start, keys=keys):
                site = self.site(lambda request: data({"rows": ALL[int(request.query.get("at", 0)) :][:5]}))
                self.check(
                    self.scrape(site, JSON_LIST + f"paginate = {{ {keys} }}", start=start), "text", ALL
                )

    def test_first_page_number_is_found_out(self):
        for first in (0, 1):
            with self.subTest(first=first):

                def answer(request, first=first):
                    return data({"rows": part(int(request.query.get("p", first)) - first)})

                self.check(
                    self.scrape(self.site(answer), JSON_LIST + 'paginate = { page = "p" }'), "text", ALL
                )

    def test_links_show_the_first_page_number(self):
        site = self.site(linked)
        self.check(self.scrape(site, LIST + 'paginate = { page = "page" }'), "text", ALL)
        self.assertNotIn("/?page=1", [request.target for request in site.seen])

    def test_next_link_whose_numbers_do_not_count_on(self):
        for cursors, last in [(("30.01", "31.01", "01.02", "02.02"), None), ((500, 700, 320, 1000), 1000)]:
            with self.subTest(cursors=cursors):
                targets = [f"/?at={cursor}" for cursor in cursors]

                def answer(request, targets=targets, last=last):
                    index = targets.index(request.target)
                    links = "".join(f'<a href="{target}">next</a>' for target in targets[index + 1 :][:1])
                    more = f'<a href="/?at={last}">last</a>' if last else links
                    return page(rows(part(index)) + links + more)

                site = self.site(answer)
                done = self.scrape(site, LIST + 'paginate = { css = "a" }', start=targets[0])
                self.check(done, "text", ALL)

    def test_next_link_among_the_other_links_of_a_pager(self):
        def pager(number, numbered):
            links = [(number - 1, "previous")] * (number > 1) + [(n, n) for n in range(1, 5) if numbered]
            return links + [(number + 1, "next")] * (number < 4)

        for start, numbered, url in [
            ("/", False, lambda number: f"?page={number}"),
            ("/", True, lambda number: f"?page={number}"),
            ("/?page=1", True, lambda number: f"?page={number}"),
            ("/?page=9", True, lambda number: f"?page={10 - number}"),
        ]:
            with self.subTest(start=start, numbered=numbered):
                numbers = {"/" + url(number): number for number in range(1, 5)}

                def answer(request, numbers=numbers, numbered=numbered, url=url):
                    number = numbers.get(request.target, 1)
                    links = (f'<a href="{url(to)}">{label}</a>' for to, label in pager(number, numbered))
                    return page(rows(part(number - 1)) + "".join(links))

                site = self.site(answer)
                self.check(self.scrape(site, LIST + 'paginate = { css = "a" }', start=start), "text", ALL)
                self.assertEqual(len(site.seen), 4)

    def test_link_to_page_zero_before_the_first(self):
        link = '<a href="?page=0">previous</a><a href="?page=1">1</a><a href="?page={}">next</a>'
        site = self.site(lambda request: linked(request, link=link))
        self.check(self.scrape(site, LIST + 'paginate = { page = "page" }'), "text", ALL)

    def test_counter_survives_a_redirect(self):
        def answer(request):
            if number := request.query.get("paged"):
                return redirect("/" if number == "1" else f"/page/{number}/", 301)
            found = part(int(request.path.strip("/page") or 1) - 1)
            return page(rows(found)) if found else None

        self.check(self.scrape(self.site(answer), LIST + 'paginate = { page = "paged" }'), "text", ALL)

    def test_parameter_with_brackets(self):
        def answer(request):
            return data({"rows": part(int(parse_qs(request.raw_query)["page[number]"][0]) - 1)})

        steps = JSON_LIST + 'paginate = { page = "page[number]" }'
        for start in ("/?page[number]=1", "/?page%5bnumber%5d=1"):
            self.check(self.scrape(self.site(answer), steps, start=start), "text", ALL)

    def test_link_header(self):
        def answer(request):
            index = int(request.query.get("at", 0))
            link = f'</?at=0>; rel=first; title="a, rel=next", </?at={index + 1}>; REL="prefetch next"'
            return data({"rows": part(index)}, **({"Link": link} if index < 3 else {}))

        site = self.site(answer)
        self.check(self.scrape(site, JSON_LIST + 'paginate = { rel = "next" }'), "text", ALL)
        self.assertEqual(len(self.crawl(site.url).items), 4)

    def test_password_is_posted_once(self):
        def answer(request):
            if request.path == "/login":
                return redirect("/list", cookie="sid=1")
            return linked(request) if request.method == "GET" else Reply(status=405)

        for keys in ('css = "a.next"', 'page = "page"'):
            site = self.site(answer)
            steps = LIST + f'request = {{ form = {{ password = "x" }} }}\npaginate = {{ {keys} }}'
            self.check(self.scrape(site, steps, start="/login", head=SESSION), "text", ALL)
            self.assertEqual([request.path for request in site.seen if request.body], ["/login"])

    def test_failed_next_page(self):
        for reply in (Reply(status=403), Reply(status=404), redirect("/blocked"), page("Too many requests")):

            def answer(request, reply=reply):
                if request.path == "/blocked":
                    return page("Prove that you are human")
                return reply if request.query.get("page") == "3" else linked(request)

            run = self.scrape(self.site(answer), LIST + 'paginate = "css:a.next"')
            # A list may also end with a missing or an empty page.
            if reply.status == 403:
                self.check(run, "text", ALL[:10], ["pages_lost", "pagination_failed"], code=3)
            else:
                self.check(run, "text", ALL[:10], ["pagination_failed"])

    def test_next_page_disallowed_by_robots(self):
        site = self.site(linked, robots="User-agent: *\nDisallow: /?page=")
        self.check(
            self.scrape(site, LIST + 'paginate = "css:a.next"'), "text", ALL[:5], ["pagination_failed"]
        )

    def test_selector_without_url(self):
        for link in ('<a class=next href="javascript:go({})">', '<a class=next href="#">', "<b class=next>"):
            site = self.site(lambda request, link=link: linked(request, link=link))
            self.check(
                self.scrape(site, LIST + 'paginate = "css:.next"'), "text", ALL[:5], ["pagination_failed"]
            )

    def test_last_page_keeps_its_next_element(self):
        for last in ("<a class=next>", '<p class=disabled><a class=next href="javascript:void(0)">'):
            site = self.site(lambda request, last=last: linked(request, last))
            self.check(self.scrape(site, LIST + 'paginate = "css:.next"'), "text", ALL)

    def test_overlapping_pages(self):
        site = self.site(lambda request: data({"rows": ALL[int(request.query.get("at", 0)) :][:5]}))
        run = self.scrape(site, JSON_LIST + 'paginate = { page = "at", step = 4 }')
        self.assertEqual((set(run.values("text")), run.warnings), (set(ALL), ["pagination_overlap"]))

    def test_step_larger_than_the_page(self):
        site = self.site(lambda request: data({"rows": ALL[int(request.query.get("at", 0)) :][:5]}))
        run = self.scrape(site, JSON_LIST + 'paginate = { page = "at", step = 10 }')
        self.check(run, "text", ALL[:5] + ALL[10:15], ["pagination_gap"])

    def test_selector_also_matches_the_previous_page(self):
        def answer(request):
            number = int(request.query["page"])
            links = [f'<a href="?page={n}">{n}</a>' for n in (number - 1, number + 1) if 1 <= n <= 4]
            return page(rows(part(number - 1)) + "".join(links))

        self.check(self.scrape(self.site(answer), LIST + 'paginate = "css:a"', start="/?page=1"), "text", ALL)

    def test_postbacks(self):
        def answer(request):
            number = int(request.form.get("__EVENTARGUMENT", "Page$1")[5:])
            expected = {"__VIEWSTATE": f"state{number - 1}", "__EVENTTARGET": "ctl$grid"}
            if request.body and (expected.items() - request.form.items() or "search" in request.form):
                return Reply(status=400)
            call = f"javascript:__doPostBack(&#39;ctl$grid&#39;,&#39;Page${number + 1}&#39;)"
            return page(
                f'<form method=post action="./"><input type=hidden name=__VIEWSTATE value=state{number}>'
                f"<input type=submit name=search>{rows(part(number - 1))}"
                + (f'<a class=next href="{call}">next</a>' if number < 4 else "")
            )

        self.check(self.scrape(self.site(answer), LIST + 'paginate = "css:a.next"'), "text", ALL)

    def test_next_button_with_the_position_in_the_session(self):
        position = 0

        def answer(request):
            nonlocal position
            position += "next" in request.form
            button = (
                f"<button name=next class=disabled:dim {'disabled' if position == 3 else ''}>next</button>"
            )
            return page(
                f"{rows(part(position))}<form method=post><button name=back>back</button>{button}</form>"
            )

        run = self.scrape(self.site(answer), LIST + 'paginate = "css:[name=next]"', head=SESSION)
        self.check(run, "text", ALL)

"""Pages that an expired session sends to the login form are fetched again, or kept under their own URLs."""

import itertools
import re
import threading
import time

from Scraping.rig import LIST, SESSION, Case, Reply, edge, page, redirect, rows, step

THREADS = [f"/thread/{number}" for number in range(12)]
FOLLOW = 'follow = [{ css = "a", to = "thread" }]'
THREAD = step("thread", 'fields = { title = "css:h1" }')
VALUES = 'values = { user = "reader", word = "right" }'


class Members:
    """A login at `path` with a token per visit. A session is good for `lifetime` members' pages."""

    def __init__(self, path="/login", lifetime=1_000, sends="redirect"):
        self.path, self.lifetime, self.sends = path, lifetime, sends
        self.sessions, self.numbers, self.lock = {}, itertools.count(1), threading.Lock()

    def form(self):
        token = f"t{next(self.numbers)}"
        fields = (
            f"<input type=hidden name=token value={token}><input name=user><input type=password name=word>"
        )
        cookie = {"Set-Cookie": f"token={token}; Path=/"}
        return page(f'<form method=post action="{self.path}">{fields}</form>', "Log in", **cookie)

    def intercept(self, request):
        """The response to the login page or to a guest. None for a member."""
        with self.lock:
            if request.path == self.path:
                if request.form.get("word") != "right" or request.form["token"] != request.cookies.get(
                    "token"
                ):
                    return self.form()
                session = f"s{next(self.numbers)}"
                self.sessions[session] = self.lifetime
                return redirect("/", cookie=f"sid={session}")
            if self.sessions.get(request.cookies.get("sid"), 0) > 0:
                self.sessions[request.cookies["sid"]] -= 1
                return None
            if self.sends == "form":
                return self.form()
            return redirect(self.path + (f"?next={request.path}" if self.sends == "next" else ""))

    def __call__(self, request):
        index = "".join(f'<a href="{path}">thread</a>' for path in THREADS)
        return self.intercept(request) or page(index if request.path == "/" else f"<h1>{request.path}</h1>")


class Logins(Case):
    def test_module_login_is_renewed(self):
        for index, (path, sends) in enumerate(
            itertools.product(("/login", "/gate"), ("redirect", "next", "form"))
        ):
            with self.subTest(path=path, sends=sends):
                site = self.site(Members(path, 6, sends))
                head = f'login = {{ url = "URL{path}", {VALUES} }}'
                run = self.scrape(site, FOLLOW + THREAD, head=head, state=f"s{index}" if index % 2 else None)
                self.check(run, "title", THREADS)

    def test_login_of_a_step_is_repeated(self):
        for path in ("/login", "/gate"):
            steps = f'submit = {{ {VALUES}, to = "index" }}' + step("index", FOLLOW) + THREAD
            self.check(
                self.scrape(self.site(Members(path, 6)), steps, start=path, concurrency=3), "title", THREADS
            )

    def test_late_response_does_not_spoil_a_login(self):
        """A page of the expired session gives the jar a guest's cookie during the next login."""
        members, has_logged_in, is_sent = Members(lifetime=6), threading.Event(), threading.Event()
        held = iter([True])

        def answer(request):
            if request.path == THREADS[1] and next(held, False):
                has_logged_in.wait(30)
                is_sent.set()
                return redirect("/login", cookie="sid=guest")
            if request.path == "/" and len(members.sessions) == 2 and not has_logged_in.is_set():
                has_logged_in.set()
                is_sent.wait(30)
                time.sleep(0.3)
            return members(request)

        steps = f'submit = {{ {VALUES}, to = "index" }}' + step("index", FOLLOW) + THREAD
        self.check(self.scrape(self.site(answer), steps, start="/login", concurrency=2), "title", THREADS)

    def test_login_form_behind_another_redirect(self):
        for hop in ("/sso", "/bounce"):
            with self.subTest(hop=hop):
                members = Members()
                members.sessions = {"old": 5}

                def answer(request, hop=hop, members=members):
                    if request.path == hop:
                        return redirect("/login")
                    found = members(request)
                    return redirect(hop) if found.headers.get("Location") == "/login" else found

                site = self.site(answer)
                run = self.crawl(site.url, "--header", "Cookie: sid=old")
                self.check(run, "status", [200] * 5, ["login_required"], 3)
                members.sessions = {"old": 5}
                run = self.scrape(site, FOLLOW + THREAD, head='headers = { Cookie = "sid=old" }')
                self.check(run, "title", THREADS[:4], ["login_required"], 3)
                self.assertIn("dead 8", run.log)

    def test_a_renewal_that_works_only_once(self):
        """The login URL exchanges a ticket or the old cookie for a new session, and returns to the page."""
        for hop in ("/login?ticket=7", "/login"):
            with self.subTest(hop=hop):
                members, tickets = Members(), [True]

                def answer(request, hop=hop, members=members, tickets=tickets):
                    is_member = request.cookies.get("sid") == "new"
                    if request.path.startswith("/login"):
                        if is_member or tickets and tickets.pop():
                            return redirect("/a", cookie="sid=new")
                        return members.form()
                    if request.path == "/":
                        return page('<a href="/a">a</a>')
                    return page("<h1>Member</h1>") if is_member else redirect(hop)

                site = self.site(answer)
                run = self.crawl(site.url, "--cookie", "sid=old")
                found = [item["url"] for item in run.items if item["status"] == 200]
                self.assertEqual((found[1:], run.code), ([site.url.rstrip("/") + "/a"], 0), run.log)

    def test_other_redirects_of_a_member_keep_their_items(self):
        def answer(request):
            if request.path == "/":
                return page("".join(f'<a href="{path}">thread</a>' for path in THREADS))
            return redirect(request.path + "/view") if request.path in THREADS else page("<h1>Thread</h1>")

        site = self.site(answer)
        self.check(self.crawl(site.url, "--cookie", "sid=1"), "status", [200] * 13 + [302] * 12)
        # Only the first few targets are fetched twice, to look for a login form.
        self.assertLess(len(site.seen), 25 + len(THREADS))

    def test_other_ways_to_ask_for_a_login(self):
        box = "<form method=post action=/login><input name=user><input type=password name=word></form>"
        guests = {
            "/welcome": page("Welcome. " * 99 + box),
            "/signin": page("<form><input name=email></form>"),
        }
        refresh = page('<meta http-equiv=refresh content="0;url=/login">')
        for reply in (
            redirect("/welcome"),
            redirect("/signin"),
            refresh,
            Reply("<title>Login</title>" + box, status=403),
        ):
            members = Members(lifetime=6)

            def answer(request, reply=reply, members=members):
                if request.path in guests:
                    return guests[request.path]
                found = members(request)
                return reply if found.headers.get("Location") == "/login" else found

            run = self.scrape(
                self.site(answer), FOLLOW + THREAD, head=f'login = {{ url = "URL/login", {VALUES} }}'
            )
            self.check(run, "title", THREADS)

    def test_login_dialog_is_no_login_page(self):
        dialog = "<div class=modal><h1>Log in</h1><form action=/login><input type=password></form></div>"
        site = self.site(lambda request: page('<a href="/a">a</a>' + dialog))
        self.check(self.crawl(site.url, "--cookie", "consent=1"), "status", [200, 200])

    def test_wrong_password(self):
        values = VALUES.replace("right", "wrong")
        site = self.site(Members())
        run = self.scrape(site, FOLLOW + THREAD, head=f'login = {{ url = "URL/login", {values} }}')
        self.assertIn("check the user name and password", run.log)
        self.assertEqual((run.code != 0, sum(request.method == "POST" for request in site.seen)), (True, 1))
        steps = f'submit = {{ {values}, to = "index" }}' + step("index", FOLLOW) + THREAD
        self.assertIn("login_rejected", self.scrape(site, steps, start="/login").warnings)

    def test_expired_cookie_dead_letters_the_pages(self):
        disallowed = "User-agent: *\nDisallow: /login"
        sites = [("/login", "redirect", None), ("/gate", "redirect", None), ("/gate", "next", None)]
        for index, (path, sends, robots) in enumerate([*sites, ("/login", "redirect", disallowed)]):
            with self.subTest(path=path, sends=sends, robots=robots):
                members, state = Members(path, sends=sends), f"state{index}"
                members.sessions = {"old": 5, "new": 1_000}
                site = self.site(members, robots)
                run = self.crawl(site.url, "--cookie", "sid=old", state=state, concurrency=3)
                self.assertEqual((run.warnings, run.code), (["login_required"], 3), run.log)
                fetched = run.values("url")
                letters = sorted(
                    re.findall(r"http://\S+", self.mocra("dlq", "ls", "--state", state).output.decode())
                )
                self.assertEqual(
                    sorted(fetched + letters), sorted(site.url + path for path in ["/", *THREADS])
                )
                self.mocra("dlq", "requeue", "--all", "--state", state)
                resumed = self.mocra("crawl", "--resume", state, "--cookie", "sid=new")
                self.check(resumed, "url", letters)

    def test_redirect_through_a_login_url_is_no_expiry(self):
        def answer(request):
            if request.path == "/sso":
                return redirect(request.query["to"], cookie="fresh=1")
            if request.path == "/":
                return page('<a href="/a">a</a><a href="/b">b</a><a href="/c">c</a>')
            if request.path != "/a":
                return redirect("/a")
            return page("<h1>a</h1>") if "fresh" in request.cookies else redirect("/sso?to=/a")

        head = 'headers = { Cookie = "sid=1" }\n' + SESSION
        self.check(self.scrape(self.site(answer), FOLLOW + THREAD, head=head), "title", ["a"])

    def test_login_returns_to_a_seen_url(self):
        def answer(request):
            if request.method == "POST":
                return redirect("/", cookie="sid=1")
            return page(rows("abc") + '<a href="/">home</a>' if request.cookies else "<p>guest")

        orders = LIST + 'request = { url = "URL/session", form = { user = "reader" } }\nfollow = ["css:a"]'
        steps = 'emit = false\nfields = { user = "css:p" }' + step("orders", orders) + edge("first", "orders")
        self.check(self.scrape(self.site(answer), steps, head=SESSION), "text", "abc")

    def test_cached_login_form(self):
        site = self.site(Members())
        steps = f'submit = {{ {VALUES}, to = "index" }}' + step("index", FOLLOW) + THREAD
        for _ in range(2):
            run = self.scrape(site, steps, "--cache", "cache", "--cache-ttl", "1d", start="/login")
            self.check(run, "title", THREADS)

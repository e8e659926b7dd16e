#!/usr/bin/env python3
"""How wrong an index is that one limited pass a day keeps up to date, beside two simulated schedules.

A seeded web of blogs changes from day to day. Each day, `mocra crawl --changes --sitemap --max-pages N` runs
with its clock advanced, and its rows are applied to an index. The figures are counts, so neither the build
nor the machine's load matters. It needs a C compiler.
"""

import argparse
import json
import os
import random
import statistics
import subprocess
import sys
import tempfile
import threading
import time
from collections.abc import Callable, Iterator
from contextlib import contextmanager
from dataclasses import dataclass, field
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from pathlib import Path

DAY = 86_400
PER_ARCHIVE = 40
DELETIONS_PER_DAY = 0.0015
# The mean days between two edits of a blog's posts, and between two new posts.
BLOGS = [(400, 30), (400, 30), (60, 6), (60, 6), (15, 3), (5, 1)]
CLOCK = """#define _GNU_SOURCE
#include <stdlib.h>
#include <sys/syscall.h>
#include <time.h>
#include <unistd.h>
int clock_gettime(clockid_t clock, struct timespec *now) {
    int result = syscall(SYS_clock_gettime, clock, now);
    if (result == 0 && clock == CLOCK_REALTIME) now->tv_sec += atol(getenv("SECONDS_AHEAD"));
    return result;
}"""

Key = tuple[int, int]
"""A blog and a post."""
Index = dict[Key, int]
"""The edition that is held of each post."""


@dataclass
class Post:
    edits_per_day: float
    dated: int
    edition: int = 0
    is_deleted: bool = False


@dataclass
class Blog:
    days_per_edit: float
    days_per_post: float
    sitemap: str
    posts: list[Post] = field(default_factory=list)


class Web:
    """Of every five blogs, two have a true sitemap, one dates all posts today, and two have none."""

    def __init__(self, seed: int, blogs: int, posts: int) -> None:
        self.dice, self.day = random.Random(seed), 0
        sitemaps = ["true", "none", "false", "true", "none"]
        self.blogs = [Blog(*BLOGS[n % len(BLOGS)], sitemaps[n % len(sitemaps)]) for n in range(blogs)]
        for blog in self.blogs:
            for _ in range(self.dice.randint(posts // 2, posts * 3 // 2)):
                self.publish(blog)

    def publish(self, blog: Blog) -> None:
        # With this shape, a fifth of a blog's posts get three quarters of its edits.
        blog.posts.append(Post(self.dice.gammavariate(0.4, 2.5) / blog.days_per_edit, self.day))

    def next_day(self) -> None:
        self.day += 1
        for blog in self.blogs:
            for post in blog.posts:
                if post.edits_per_day > self.dice.expovariate(1):
                    post.edition += 1
                    post.dated = self.day
                post.is_deleted |= self.dice.random() < DELETIONS_PER_DAY
            if self.dice.random() * blog.days_per_post < 1:
                self.publish(blog)

    def editions(self) -> Index:
        return {
            (host, number): post.edition
            for host, blog in enumerate(self.blogs)
            for number, post in enumerate(blog.posts)
            if not post.is_deleted
        }

    def respond(self, host: int, origin: str, path: str, start: float) -> str | None:
        blog, (kind, _, number) = self.blogs[host], path[1:].partition("/")
        count = len(blog.posts)
        if path == "/sitemap.xml" and blog.sitemap != "none":
            entries = ""
            for n, post in enumerate(blog.posts):
                day = post.dated if blog.sitemap == "true" else self.day
                date = time.strftime("%Y-%m-%dT%H:%M:%SZ", time.gmtime(start + day * DAY - 600))
                entries += f"<url><loc>{origin}/post/{n}</loc><lastmod>{date}</lastmod></url>" * (
                    not post.is_deleted
                )
            return f"<urlset>{entries}</urlset>"
        if kind == "post" and int(number) < count and not blog.posts[int(number)].is_deleted:
            words = random.Random(f"{host}{path}").choices(["oak", "ash", "elm", "fir", "yew", "box"], k=80)
            return f"<title>{blog.posts[int(number)].edition}</title><main><p>{' '.join(words)}</main>"
        if path == "/":
            targets = [f"/post/{n}" for n in range(max(0, count - 8), count)]
            targets += [f"/archive/{n}" for n in range(-(-count // PER_ARCHIVE))]
        elif kind == "archive":
            first = int(number) * PER_ARCHIVE
            targets = [f"/post/{n}" for n in range(first, min(count, first + PER_ARCHIVE))]
        else:
            return None
        return f"<title>{path}</title><main>" + "".join(f'<p><a href="{to}">{to}</a>' for to in targets)


Pass = Callable[[Web, Index, int | None], None]
"""Updates the index with at most so many requests."""


def simulated(first_interval: float | None) -> Pass:
    """Without an interval, the longest unseen first. With one, the rule of Nutch's AdaptiveFetchSchedule.

    Both learn of new posts without a request, and remove a post at its first 404, which favours them.
    """
    due: dict[Key, tuple[float, float]] = {}
    dice = random.Random(0)

    def run_pass(web: Web, index: Index, budget: int | None) -> None:
        live = web.editions()
        new, known = [key for key in live if key not in index], sorted(index, key=lambda key: due[key][0])
        dice.shuffle(new)
        limit = budget or len(new)
        new = new[: max(limit // 2, limit - len(known))]
        for key in new + known[: limit - len(new)]:
            interval = first_interval or 0
            if first_interval and key in index:
                interval = max(1, due[key][1] * (1.4 if index[key] == live.get(key) else 0.8))
            due[key] = (web.day + interval, interval)
            index.pop(key, None)
            if key in live:
                index[key] = live[key]

    return run_pass


@contextmanager
def crawled(mocra: str, web: Web) -> Iterator[Pass]:
    start = time.time()

    class Handler(BaseHTTPRequestHandler):
        protocol_version, wbufsize = "HTTP/1.1", -1

        def do_GET(self) -> None:
            origin = f"http://{self.headers['Host']}"
            text = web.respond(origins.index(origin), origin, self.path, start)
            self.send_response_only(404 if text is None else 200)
            self.send_header("Content-Type", "text/xml" if self.path.endswith(".xml") else "text/html")
            self.send_header("Content-Length", str(len(text or "")))
            self.end_headers()
            self.wfile.write((text or "").encode())

    servers = [ThreadingHTTPServer((f"127.0.2.{n + 1}", 0), Handler) for n in range(len(web.blogs))]
    origins = [f"http://127.0.2.{n + 1}:{server.server_port}" for n, server in enumerate(servers)]
    for server in servers:
        threading.Thread(target=server.serve_forever, daemon=True).start()

    def run_pass(web: Web, index: Index, budget: int | None) -> None:
        command = [mocra, "crawl", *origins, "--changes", "--sitemap", "--state=state", "--allow-private"]
        command += ["--delay=0", "--concurrency=2", "--disk-reserve=0"]
        command += [f"--max-pages={budget}"] if budget else []
        clock = {"LD_PRELOAD": f"{folder}/clock.so", "SECONDS_AHEAD": str(web.day * DAY)}
        done = subprocess.run(
            command, cwd=folder, env=os.environ | clock, capture_output=True, text=True, timeout=600
        )
        if done.returncode not in (0, 4):
            sys.exit(f"the pass of day {web.day} has failed:\n{done.stderr}")
        for row in map(json.loads, done.stdout.splitlines()):
            origin, is_post, number = row["url"].partition("/post/")
            if is_post and row["change"] == "removed":
                index.pop((origins.index(origin), int(number)), None)
            elif is_post and row["status"] == 200:
                index[origins.index(origin), int(number)] = int(row["title"])

    with tempfile.TemporaryDirectory() as folder:
        compiler = ["cc", "-shared", "-fPIC", "-x", "c", "-o", f"{folder}/clock.so", "-"]
        subprocess.run(compiler, input=CLOCK, text=True, check=True)
        try:
            yield run_pass
        finally:
            for server in servers:
                threading.Thread(target=server.shutdown, daemon=True).start()


def measure(web: Web, run_pass: Pass, is_whole: bool, options: argparse.Namespace) -> dict[str, float]:
    """The means over the second half of the days, each taken right after its pass."""
    index: Index = {}
    days = []
    for day in range(options.days):
        run_pass(web, index, None if is_whole and day == 0 else options.budget)
        live = web.editions()
        wrong = sum(live.get(key) != edition for key, edition in index.items())
        missing = len(live.keys() - index.keys()) if is_whole else 0
        days.append((100 * (wrong + missing) / (len(index) + missing), len(index)))
        web.next_day()
    wrong_percent, posts = (statistics.mean(figures) for figures in zip(*days[len(days) // 2 :], strict=True))
    return {"wrong_percent": round(wrong_percent, 2), "posts": round(posts)}


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawTextHelpFormatter)
    parser.add_argument("mocra", type=os.path.abspath, help="the binary")
    parser.add_argument("--seed", type=int, default=1)
    parser.add_argument("--days", type=int, default=40)
    parser.add_argument("--blogs", type=int, default=30, choices=range(1, 251), metavar="1..250")
    parser.add_argument("--budget", type=int, default=500, help="pages of each pass (default: 500)")
    parser.add_argument("--output", type=Path, help="a file for the results as JSON")
    options = parser.parse_args()
    results = {}
    # The first pass reads the small web whole. All passes together get only a part of the large one.
    for name, posts in (("small", 150), ("large", 1_500)):
        webs = (Web(options.seed, options.blogs, posts) for _ in range(6))
        is_whole = name == "small"
        nutch = [measure(next(webs), simulated(days), is_whole, options) for days in (2, 5, 12, 30)]
        rows = {
            "oldest first": measure(next(webs), simulated(None), is_whole, options),
            "Nutch's rule": min(nutch, key=lambda row: row["wrong_percent"]),
        }
        with crawled(options.mocra, web := next(webs)) as run_pass:
            rows["mocra"] = measure(web, run_pass, is_whole, options)
        for schedule, row in rows.items():
            print(f"{name} web, {schedule}: {row['wrong_percent']}% wrong, {row['posts']} posts", flush=True)
        results[name] = rows
    if options.output:
        settings = {name: getattr(options, name) for name in ("seed", "days", "blogs", "budget")}
        options.output.write_text(json.dumps({"options": settings, "results": results}, indent=1) + "\n")


if __name__ == "__main__":
    main()

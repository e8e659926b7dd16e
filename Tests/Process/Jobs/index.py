"""A web whose pages change and vanish, and an index that applies the rows of a job."""

import json
import random
import threading

from serving import Reply

WORDS = "river stone harbour lantern orchard meadow copper signal winter market garden bridge".split()


class ChangingWeb:
    """Each site's home page lists its articles, and links to the next site."""

    def __init__(self, lab, sites, pages, seed=1):
        self.random, self.log = random.Random(seed), []
        self.sites = [lab.serve(self.respond, f"127.0.7.{number + 1}").base_url for number in range(sites)]
        # By URL, the revision of each live article.
        self.pages = {f"{site}/{page}": 0 for site in self.sites for page in range(1, pages)}
        self.next_page = pages

    def respond(self, request):
        self.log.append(request)
        site, pages = request.url.removesuffix(request.path), dict(self.pages)
        if request.path == "/":
            targets = [url for url in pages if url.startswith(site + "/")]
            targets.append(self.sites[(self.sites.index(site) + 1) % len(self.sites)] + "/")
            links = "".join(f'<li><a href="{url}">{url}</a>' for url in targets)
            return Reply(f"<title>{site}</title><main><p>{text(site)}</p><ul>{links}</ul></main>")
        if request.url not in pages:
            return Reply("missing", status=404)
        title = f"{request.url} v{pages[request.url]}"
        return Reply(f"<title>{title}</title><main><p>{text(request.url)} {title}</p></main>")

    def change(self, edits, deletions, additions):
        """Returns the URLs of the deleted pages. None of them ever returns."""
        chosen = self.random.sample(sorted(self.pages), edits + deletions)
        for url in chosen[:edits]:
            self.pages[url] += 1
        for url in chosen[edits:]:
            del self.pages[url]
        for _ in range(additions):
            self.pages[f"{self.random.choice(self.sites)}/{self.next_page}"] = 0
            self.next_page += 1
        return chosen[edits:]

    def ranks(self, path, reverse=False):
        sites = self.sites[::-1] if reverse else self.sites
        path.write_text("rank,url\n" + "".join(f"{rank},{site}/\n" for rank, site in enumerate(sites, 1)))
        return path

    def early_requests(self, delay_ms):
        """A request may be noted late by a busy server, which makes the next one seem early."""
        early, last = [], {}
        for request in sorted(self.log, key=lambda request: request.at):
            if request.at - last.get(request.host, -1e9) < delay_ms / 1000 * 0.75:
                early.append((request.url, request.at - last[request.host]))
            last[request.host] = request.at
        return early


def text(subject):
    return " ".join(random.Random(subject).choices(WORDS, k=60)) + "."


class Index:
    """A webhook that applies rows by their keys, and skips those that it has had."""

    def __init__(self, lab):
        self.rows, self.ids, self.lock = [], set(), threading.Lock()
        self.sink = {"type": "http", "name": "index", "url": lab.serve(self.receive).base_url + "/"}

    def receive(self, request):
        with self.lock:
            for row in map(json.loads, request.body.splitlines()):
                if row["_mocra_id"] not in self.ids:
                    self.ids.add(row["_mocra_id"])
                    self.rows.append(row)
        return Reply("ok")

    def urls(self, change):
        return sorted(row["url"] for row in list(self.rows) if row["change"] == change)


def documents(rows):
    """By URL, the title and text of the pages that the rows leave in an index."""
    latest = {row.get("_mocra_key", row["url"]): row for row in list(rows)}
    return {
        row["url"]: (row["title"], row.get("text"))
        for row in latest.values()
        if row.get("change") != "removed" and row["status"] == 200
    }

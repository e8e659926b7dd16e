"""Runs each option of the option table as a command, on a node and with shards."""

import csv
import gzip
import io
import json
import re

import pytest
from Jobs.support import Fleet, crawl
from serving import Reply
from Sinks.s3_servers import Gateway

PROSE = (
    "<p>The crawler reads this paragraph, which is long enough to count as the content of its page.</p>" * 3
)
# What differs between two runs of one command, and the id that only a cluster's tables have.
VOLATILE = {"fetch_ms", "fetched_at", "_mocra_id", "file", "shard"}
# These options select where a job runs, or how the command reports, and have their own tests.
OF_THE_COMMAND = {"quiet", "json", "job", "print-job", "submit", "key-file", "account", "detach", "attach"}
OF_THE_COMMAND |= {"resume", "ignore-move", "name", "strict"}
# These concern later passes, and Jobs/recrawls.py tests those.
OF_THE_COMMAND |= {"every", "time-zone", "revisit", "confirm-removals", "adopt-rows"}
# On this site, these give the rows and requests of a plain crawl.
WITHOUT_VISIBLE_EFFECT = {"delay", "concurrency", "max-time", "allow-private", "max-bandwidth", "render"}
WITHOUT_VISIBLE_EFFECT |= {"rotate-time", "rotate", "patience", "allow-empty", "documents", "profile"}
WITHOUT_VISIBLE_EFFECT |= {"follow-actions", "public-header"}


class Site:
    def __init__(self, lab):
        self.seen = []
        self.url = lab.serve(self.page, "127.0.9.1").base_url
        self.other = lab.serve(self.page, "127.0.9.2").base_url

    def page(self, request):
        headers = {
            name: request.headers[name] for name in ("Cookie", "X-Test", "User-Agent", "Accept-Encoding")
        }
        self.seen.append(json.dumps([request.url, headers]))
        files = {
            "/robots.txt": Reply(
                f"User-agent: *\nDisallow: /private\nSitemap: {self.url}/map.xml", "text/plain"
            ),
            "/map.xml": Reply(f"<urlset><url><loc>{self.url}/listed</loc></url></urlset>", "application/xml"),
            "/a.bin": Reply(b"\0" * 3000, "application/octet-stream"),
            "/b.png": Reply(b"\x89PNG", "image/png"),
            "/missing": Reply("gone", status=404),
            "/hidden": Reply("hidden", headers={"X-Robots-Tag": "noindex"}),
        }
        if request.url != self.url + "/":
            links = '<a href="/deep">deep</a>' * (request.path == "/one")
            text = PROSE if "copy" in request.path else f"<p>{request.url}</p>{PROSE}"
            return files.get(request.path) or Reply(f"<nav>{links}</nav><main>{text}</main>")
        paths = ["/one", "/copy1", "/private", "/a.bin", "/missing", "/two?sort=1", self.other + "/"]
        links = "".join(f'<a href="{path}">link</a>' for path in paths) + '<a rel=nofollow href="/no">no</a>'
        head = '<title>home</title><link rel="alternate" hreflang="de" href="/de">'
        headers = {"Set-Cookie": "visit=1", "Content-Usage": "train-ai=n"}
        return Reply(
            f'{head}<nav>{links}</nav><main><h1>Home</h1>{PROSE}<img src="/b.png"></main>', headers=headers
        )


def samples(lab, site):
    """Each option's flags. OUT stands for the run's own prefix."""

    def file(name, text):
        (lab.directory / name).write_text(text)
        return name

    seeds, save = file("seeds.txt", f"{site.url}/copy2\n{site.other}/one\n"), ["--save", "OUT/files"]
    table = {
        "urls": [site.other],
        "from": ["--from", seeds],
        "url-column": ["--from", file("two.csv", f"url,b\n{site.url},{site.other}/one"), "--url-column", "b"],
        "encoding": ["--from", file("latin.txt", f"{site.other}/é\n"), "--encoding", "windows-1252"],
        "no-offsite-files": [*save, "--save-match", "bin$|/$", "--no-offsite-files"],
        "tar-member": ["-o", "OUT/more/files.tar", "--tar-member", "jpg"],
        "list": ["--list", "--from", seeds],
        "output": ["-o", "OUT/more/pages.warc.gz"],
        "warc-bodies": ["--warc-bodies", "received", "-o", "OUT/more/pages.warc.gz"],
        "fields": ["--fields", "url,status", "-o", "OUT/more/rows.csv"],
        "whole-page": ["--whole-page", "--content", "text"],
        "precise": ["--precise", "--content", "text"],
        "drop-duplicates": ["--drop-duplicates", "--content", "text", "--from", seeds, "--exclude", "copy1"],
        "local-links": ["--local-links", "--markdown-dir", "pages"],
        "keep-noindex": ["--keep-noindex", site.url + "/hidden"],
        "save": save,
        "save-type": [*save, "--save-type", "image"],
        "save-match": [*save, "--save-match", "bin$"],
        "save-max-size": [*save, "--save-max-size", "2kB"],
        "cookie-file": ["--cookie-file", file("cookies.txt", "127.0.9.1\tFALSE\t/\tFALSE\t0\ta\tb\n")],
        "block-list": ["--block-list", file("blocked.txt", "127.0.9.2\n"), "--allow-host", "127.0.9.2"],
        "include-from": ["--include-from", file("patterns.txt", "/one\n")],
        "exclude-from": ["--exclude-from", "patterns.txt"],
        "retry-failed": ["--retry-failed", "--resume", "state"],
    }
    values = {
        **{"follow-rel": "hreflang", "allow-host": "127.0.9.2", "include": "/one", "exclude": "/one"},
        **{"depth": "1", "max-pages": "1", "max-time": "5m", "select": "h=css:h1::text", "rotate": "1kB"},
        **{"rotate-time": "1h", "content": "markdown", "delay": "30", "concurrency": "1", "robots": "ignore"},
        **{"header": "X-Test: 1", "cookie": "a=b", "render": "never", "purpose": "ai-train"},
        **{"public-header": "X-Test", "follow-actions": "/logout", "profile": "none"},
        **{"include-glob": "/one", "exclude-glob": "/on*", "ignore-selector": "h1", "ignore-pattern": "Home"},
        **{"user-agent": "sample/1.0", "max-bandwidth": "10MB", "set": "frontier.max_pages_per_host=1"},
        **{"spider-arg": "a=b", "spider-setting": "A=b", "spider-workers": "2", "spider-resume": "stop"},
        **{"metrics": "0", "cache-ttl": "1h", "drop-param": "sort", "accept-status": "403", "patience": "5m"},
    }
    return table | {name: [f"--{name}", value] for name, value in values.items()}


def flags_of(option, known, takes_value):
    name = option["name"]
    flags = known.get(name) or [f"--{name}", *["value"] * takes_value[name]]
    return flags + ["--spider", "a.py"] * (name.startswith("spider-") or name == "python")


def stored(store, bucket, prefix):
    """The rows, archived URLs and saved files below a prefix, in a form that compares."""
    found = []
    for key in store.keys(bucket, prefix):
        data = store.get(bucket, key)
        if key.endswith(".jsonl"):
            rows = map(json.loads, data.splitlines())
        elif key.endswith(".csv"):
            rows = csv.DictReader(io.StringIO(data.decode()))
        elif key.endswith(".warc.gz"):
            rows = [
                {"archived": url.decode()} for url in re.findall(rb"Target-URI: (\S+)", gzip.decompress(data))
            ]
        else:
            rows = [{"saved": key.removeprefix(prefix), "size": len(data)}] * ("/files/" in key)
        found += [{name: value for name, value in row.items() if name not in VOLATILE} for row in rows]
    return sorted(json.dumps(row, sort_keys=True).replace(prefix, "") for row in found)


@pytest.mark.slow
@pytest.mark.cluster
def test_each_option_gives_the_commands_result_or_is_refused_by_name(lab):
    gateway, site = Gateway(lab), Site(lab)
    bucket, known = gateway.store.bucket(), samples(lab, site)
    config = {"jobs": {"prefixes": [f"s3://{bucket}/"]}, "politeness": {"robots": "obey", "adaptive": True}}
    fleets = {"node": Fleet(lab, config, store=gateway), "shards": Fleet(lab, config, 2, 4, gateway)}
    help_dump = json.loads(lab.mocra("crawl", "--experimental-dump-help").stdout)["command"]["arguments"]
    takes_value = {
        each["preferredName"]["name"]: each["kind"] == "option" for each in help_dump if "names" in each
    }

    def run(place, name, flags):
        prefix = f"{place}/{name}/"
        flags = [flag.replace("OUT/", f"s3://{bucket}/{prefix}") for flag in flags]
        flags += [site.url] * ("--list" not in flags) + ["-o", f"s3://{bucket}/{prefix}rows.jsonl", "--json"]
        site.seen.clear()
        if place == "command":
            local = ["--allow-private", "--state", f"state-{name}", *["--delay", "0"] * (name != "delay")]
            done = crawl(lab, *flags, *local, variables=fleets["node"].environment)
        else:
            done = fleets[place].submit(*flags, "--name", name)
        if done.returncode == 2:
            return done.stderr
        assert done.stdout, (place, name, done.stderr)
        totals = json.loads(done.stdout)
        same = {
            key: totals[key] for key in ("outcome", "pages", "items", "status_classes", "errors", "ledger")
        }
        # A node caches robots.txt across its runs.
        requests = sorted(each for each in site.seen if "/robots.txt" not in each)
        warnings = sorted({each["code"] for each in totals["warnings"]})
        return done.returncode, same, warnings, requests, stored(gateway.store, bucket, prefix)

    plain, problems = run("command", "plain", []), []
    for option in json.loads(lab.mocra("crawl", "--print-options").stdout):
        name = option["name"]
        if name in OF_THE_COMMAND:
            continue
        flags = flags_of(option, known, takes_value)
        expected = None if option["node_refusal"] else run("command", name, flags)
        if expected == plain and name not in WITHOUT_VISIBLE_EFFECT:
            problems.append(f"--{name} has no effect on the site")
        for place in fleets:
            reason = option["node_refusal"] or (place == "shards" and option["shard_refusal"])
            # These nodes obey robots.txt.
            reason = option["node_limit"].partition(", ")[2] if name == "robots" else reason
            found = run(place, name, flags)
            if reason:
                # An option that needs another is refused together with it.
                is_named = isinstance(found, str) and any(flag in found for flag in flags if flag[:2] == "--")
                if not is_named or (f"--{name} " in found and reason not in found):
                    problems.append(f"--{name} is not refused by name on {place}: {found}")
            elif found != expected or isinstance(found, str):
                pairs = zip(expected, found, strict=True) if type(found) is type(expected) is tuple else []
                differences = [pair for pair in pairs if pair[0] != pair[1]]
                problems.append(f"--{name} differs on {place}: {differences or (expected, found)}")
    assert not problems, "\n\n".join(problems)

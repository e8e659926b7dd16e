"""Job files, and the warnings about options that have no effect."""

import json

from Jobs.support import crawl, summary
from serving import Reply

LOCAL = ["--allow-private", "--delay", "0", "--no-state"]


def serve(lab):
    seen = []

    def page(request):
        seen.append(request)
        return Reply(f'<title>{request.path}</title><a href="{request.path}x">next</a>')

    return lab.serve(page).base_url, seen


def test_a_printed_job_runs_as_its_command_and_flags_override_it(lab):
    url, seen = serve(lab)
    (lab.directory / "cookies.txt").write_text("127.0.0.1\tFALSE\t/\tFALSE\t0\tsession\tabc\n")
    flags = [
        "--depth",
        "2",
        "-H",
        "X-One: 1",
        "-H",
        "X-Two: 2",
        "--cookie-file",
        "cookies.txt",
        "-o",
        "a.jsonl",
    ]
    printed = crawl(lab, url, *flags, *LOCAL[:3], "--print-job")
    assert printed.returncode == 0 and not seen, printed.stderr
    assert json.loads(printed.stdout)["header"] == ["X-One: 1", "X-Two: 2"]
    (lab.directory / "cookies.txt").unlink()
    # As Notepad saves it.
    (lab.directory / "job.json").write_bytes(printed.stdout.replace("\n", "\r\n").encode("utf-16"))
    assert crawl(lab, "--job", "job.json", "--print-job").stdout == printed.stdout
    assert summary(crawl(lab, "--job", "job.json", "--json"))["pages"] == 3
    assert seen[-1].headers["Cookie"] == "session=abc"
    assert len((lab.directory / "a.jsonl").read_text().splitlines()) == 3
    done = crawl(lab, "--job", "job.json", "--depth", "0", "-H", "X-Two: 3", "--json")
    assert summary(done)["pages"] == 1
    assert (seen[-1].headers["X-One"], seen[-1].headers["X-Two"]) == ("1", "3")


def test_markdown_dir_implies_markdown_content_as_its_flag_does(lab):
    url, _ = serve(lab)
    (lab.directory / "job.json").write_text(json.dumps({"urls": [url], "depth": 0, "markdown_dir": "pages"}))
    done = crawl(lab, "--job", "job.json", *LOCAL)
    assert done.returncode == 0, done.stderr
    assert len(list((lab.directory / "pages").rglob("*.md"))) == 1
    done = crawl(lab, "--job", "job.json", "--content", "text", *LOCAL)
    assert done.returncode == 2 and "cannot be combined with --content text" in done.stderr, done.stderr


def test_an_invalid_job_file_is_refused_with_its_cause(lab):
    for text, cause in [
        ('{"max_page": 3}', "did you mean max_pages"),
        ('{"depth": [1]}', "depth: accepted: a string or an integer"),
        ('{"sitemap": "yes"}', "sitemap: accepted: true or false"),
        ('{"version": 2}', "jobs of version 1"),
        ('{"spider": "a.py"}', "--spider is no part of a job"),
        ('["https://example.org/"]', "one JSON object"),
        ('{"depth": 1\n"delay": 2}', "line 2"),
    ]:
        (lab.directory / "job.json").write_text(text)
        done = crawl(lab, "--job", "job.json")
        assert done.returncode == 2 and cause in done.stderr, (text, done.stderr)


def test_an_option_without_effect_gets_a_warning(lab):
    url, _ = serve(lab)

    def warnings(*flags):
        done = crawl(lab, url, "--depth", "0", "--quiet", *LOCAL, *flags)
        assert done.returncode == 0, done.stderr
        return done.stderr

    assert "--warc-bodies has no effect without" in warnings("--warc-bodies", "received")
    assert "--save-max-size has no effect without --save" in warnings("--save-max-size", "1MB")
    assert "--content has no effect" in warnings("--content", "text", "-o", "a.warc.gz")
    assert "--content is repeated" in warnings("--content", "text", "--content=html")
    assert not warnings("--warc-bodies", "received", "--content", "text", "-o", "b.warc.gz", "-o", "b.jsonl")

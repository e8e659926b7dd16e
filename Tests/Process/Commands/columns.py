"""Lists with several URL columns, lines that are not UTF-8, and proxies as vendors list them."""

import json

import pytest
from Commands.formats import LIST, json_lines, rows
from Commands.support import FAST, Lab, Reply, Site, lines, run, write


def test_a_notice_names_the_url_columns_and_an_option_chooses_one(lab: Lab) -> None:
    site = Site(lab, {"/page": Reply("<title>page</title>"), "/photo": Reply("<title>photo</title>")})
    page, photo = site.url + "/page", site.url + "/photo"
    table = f"id,url,image_url\n1,{page},{photo}\n2,{page},\n"
    objects = json_lines([{"url": page, "image_url": photo}, {"url": page}])
    for name in write(lab, "a.csv", table), write(lab, "a.jsonl", objects):
        said = run(lab, "crawl", "--from", name, *LIST).stderr
        assert "(url, image_url); using url" in said and "--url-column" in said, said
        found = rows(lab, name, "--url-column=image_url")
        assert [row.get("error") or row["url"] for row in found] == [photo, "invalid_url"]
        assert "url, image_url" in run(lab, "crawl", "--from", name, *LIST, "--url-column=x", code=2).stderr
    assert rows(lab, "-", "--url-column=3", input=table)[0]["input_columns"] == {"id": "1", "url": page}
    write(lab, "job.json", json.dumps({"version": 1, "from": ["a.csv"], "url_column": "image_url"}))
    module = '[[modules]]\nname = "m"\nstart = [{ from = "a.csv", url_column = "image_url" }]\n'
    write(lab, "m.toml", module + '[[modules.nodes]]\nkey = "page"\nfields = { title = "css:title::text" }\n')
    for flag in "--job=job.json", "--module=m.toml":
        items = lines(run(lab, "crawl", flag, *FAST, "--no-state").stdout)
        assert [item["title"] for item in items] == ["photo"]


def test_a_line_that_is_not_utf_8_is_reported_and_not_guessed(lab: Lab) -> None:
    site = Site(lab, {"/": Reply("home")})
    write(lab, "a.txt", f"# Müll\n{site.url}/\n{site.url}/café\n".encode("cp1252"))
    for flags, problem in [
        (["--from=a.txt"], "a.txt, line 3: the URL is in another encoding"),
        ([site.url, "--exclude-from=a.txt"], "line 3: the text is not UTF-8"),
        ([site.url, "--cookie-file=a.txt"], "line 3: the text is not UTF-8"),
    ]:
        done = run(lab, "crawl", *flags, *FAST, "--no-state", code=3 if len(flags) == 1 else 2)
        assert problem in done.stderr, done.stderr
    assert "save the file as UTF-8" in rows(lab, "a.txt", code=3)[1]["message"]
    assert set(site.paths) == {"/robots.txt", "/"}


@pytest.mark.unshare("-rn")
def test_a_proxy_that_refuses_connect_gets_a_remedy_that_works(lab: Lab) -> None:
    def proxy(request):
        if request.method == "CONNECT":
            return Reply(status=403)
        is_known = request.headers["Proxy-Authorization"] == "Basic bWU6cEBzczp3JXJk"
        return Reply("<title>Home</title>", status=200 if is_known else 407)

    server = lab.serve(proxy)
    server.RequestHandlerClass.do_CONNECT = server.RequestHandlerClass.do_GET
    flags = "--resolve=a.test:80:11.0.0.7", f"--proxy=127.0.0.1:{server.port}:me:p@ss:w%rd", "--no-state"
    crawl = "crawl", "http://a.test/", *flags, "--robots=ignore", "--set=crawler.request_max_retries=0"
    assert "--allow-private" in run(lab, *crawl, code=1).stderr
    assert lines(run(lab, *crawl, "--allow-private").stdout)[0]["title"] == "Home"

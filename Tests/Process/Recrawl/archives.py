"""Recrawls of a list whose pages keep their URLs while new ones are added in front."""

from harness import Lab
from Recrawl.recrawls import Crawl
from serving import Reply


def test_a_new_first_page_gives_only_its_own_items(lab: Lab):
    days = [3]

    def respond(request):
        day = days[0] + 1 if request.path == "/" else int(request.path[5:])
        entry = "Welcome" if request.path == "/" else f"Entry {day}"
        return Reply(f"<li>{entry}</li>" + f'<a class="older" href="/day/{day - 1}">older</a>' * (day > 1))

    step = {"key": "page", "each": "css:li", "fields": {"text": "css:::text"}, "paginate": {"css": "a.older"}}
    start = lab.serve(respond).base_url + "/"
    crawl = Crawl(lab, module={"name": "log", "start": [start], "changes": True, "nodes": [step]})
    assert len(crawl.run()) == 4
    days[0] = 4
    assert [(item["change"], item["text"]) for item in crawl.run()] == [("new", "Entry 4")]

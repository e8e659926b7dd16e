"""Real front ends give all their pages, rows or operations."""

import os
import re
from pathlib import Path

import pytest
from Browser.scripted import Item, Lab, Reply, Request, Site, Skip, crawl, data, module, warnings

pytestmark = [pytest.mark.slow, pytest.mark.browser]

DEBIAN = Path("/usr/share/javascript")
SIDECAR = (
    Path(__file__).resolve().parents[3]
    / ".build/front-ends/drf_spectacular_sidecar/static/drf_spectacular_sidecar"
)
DATA = Path(os.environ.get("MOCRA_TEST_DATA") or Path(__file__).resolve().parents[4] / "shared/data")
MARKDOWN = "--content=markdown"

OPERATIONS = [
    (method, f"/{thing}s{suffix}", f"{verb} {thing}{plural}", thing)
    for thing in ("boat", "berth", "invoice")
    for method, suffix, verb, plural in [
        ("get", "", "List all", "s"),
        ("post", "", "Register one", ""),
        ("delete", "/{id}", "Remove one", ""),
    ]
]


def serve(lab: Lab, html: str, root: Path, *files: str) -> Site:
    """A site whose home page loads these scripts and style sheets, in place of FILES."""
    if not all((root / name).exists() for name in files):
        raise Skip(f"{root / files[-1]} is missing: run scripts/bootstrap --full and the part browser")

    def file(seen: Request) -> Reply:
        kind = "text/css" if seen.path.endswith(".css") else "text/javascript"
        text = (root / seen.path.lstrip("/")).read_text()
        return Reply(text, kind + "; charset=utf-8", headers={"Cache-Control": "max-age=600"})

    tags = "".join(
        f"<link rel=stylesheet href=/{name}>" if name.endswith(".css") else f"<script src=/{name}></script>"
        for name in files
    )
    site = Site(lab, {"/" + name: file for name in files})
    site.routes["/"] = Reply("<!doctype html><title>Marina</title>" + html.replace("FILES", tags))
    return site


def specification() -> Reply:
    paths: Item = {}
    for method, path, summary, tag in OPERATIONS:
        responses = {"200": {"description": "The request has succeeded."}}
        paths.setdefault(path, {})[method] = {"summary": summary, "tags": [tag], "responses": responses}
    info = {"title": "Marina API", "version": "1.0", "description": "Manages the boats of a small harbour."}
    return data({"openapi": "3.0.3", "info": info, "paths": paths})


def check_operations(lab: Lab, site: Site) -> None:
    site.routes["/api.json"] = specification()
    items, _ = crawl(lab, site.url, "--render=auto", MARKDOWN, "--depth=0")
    text = items[0]["markdown"].replace("\\", "").replace("\u200b", "")
    assert "Marina API" in text and "boats of a small harbour" in text, text
    for method, path, summary, _ in OPERATIONS:
        assert summary in text and path in text and method in text.lower(), (summary, text)


def test_swagger_ui(lab: Lab) -> None:
    html = "<div id=ui></div>FILES<script>SwaggerUIBundle({url: '/api.json', dom_id: '#ui'})</script>"
    files = ["swagger-ui-dist/swagger-ui.css", "swagger-ui-dist/swagger-ui-bundle.js"]
    check_operations(lab, serve(lab, html, SIDECAR, *files))


def test_redoc(lab: Lab) -> None:
    html = "<redoc spec-url=/api.json></redoc>FILES"
    check_operations(lab, serve(lab, html, SIDECAR, "redoc/bundles/redoc.standalone.js"))


def test_angularjs(lab: Lab) -> None:
    html = """<body ng-app=marina><nav><a href=#!/boats>Boats</a></nav><main ng-view></main>FILES<script>
        const load = function ($scope, $http, $routeParams) {
          $http.get('/boats.json').then(({data}) => {
            Object.assign($scope, {boats: data, boat: data[$routeParams.id]});
          });
        };
        angular.module('marina', ['ngRoute']).config(function ($routeProvider) {
          $routeProvider
            .when('/boats', {controller: load, template: `<h1>Boats</h1><ul>
              <li ng-repeat="b in boats"><a ng-href="#!/boats/{{$index}}">{{b.name}}</a></li></ul>`})
            .when('/boats/:id', {controller: load, template: `<h1>{{boat.name}}</h1>
              <p ng-show="boat.isAway">This boat is at sea.</p>
              <p ng-hide="boat.isAway">This boat is at its berth.</p>`})
            .otherwise('/boats');
        });</script>"""
    site = serve(lab, html, DEBIAN, "angular.js/angular.min.js", "angular.js/angular-route.min.js")
    names = ["Petrel", "Skua", "Tern"]
    site.routes["/boats.json"] = data([{"name": name, "isAway": name == "Skua"} for name in names])
    items, summary = crawl(lab, site.url, "--render=auto", MARKDOWN)
    found = {item["url"].removeprefix(site.url): item["markdown"] for item in items if item["status"] == 200}
    listing = found.pop("/#!/boats")
    assert all(name in listing for name in names) and len(items) == 5 and not warnings(summary), items
    assert {url: text.strip() for url, text in found.items()} == {
        f"/#!/boats/{index}": f"# {name}\n\nThis boat is at {'sea' if name == 'Skua' else 'its berth'}."
        for index, name in enumerate(names)
    }, found


def test_docsify(lab: Lab) -> None:
    if not (DATA / "docsify/docsify.min.js").exists():
        raise Skip(f"{DATA / 'docsify'} is missing: see Conformance collections in CONTRIBUTING.md")
    html = "<div id=app></div><script>$docsify = {loadSidebar: true, subMaxLevel: 2}</script>FILES"
    site = serve(lab, html, DATA / "docsify", "themes/vue.css", "docsify.min.js")
    # The style sheet imports a font from another site.
    theme = (DATA / "docsify/themes/vue.css").read_text()
    site.routes["/themes/vue.css"] = Reply(re.sub(r"@import url\(.*?\);", "", theme), "text/css")
    pages = {
        "README": ("/", "The harbour office opens at eight."),
        "berths": ("/#/berths", "Every berth has water and power."),
        "fees": ("/#/fees", "A night costs two euros for each metre."),
    }
    for name, (_, text) in pages.items():
        site.routes[f"/{name}.md"] = Reply(f"# About {name}\n\n## Details\n\n{text}", "text/markdown")
    sidebar = "* [Home](/)\n* [Berths](berths.md)\n* [Fees](fees.md)"
    site.routes["/_sidebar.md"] = Reply(sidebar, "text/markdown")
    items, summary = crawl(lab, site.url, "--render=auto", MARKDOWN)
    found = {item["url"].removeprefix(site.url): item["markdown"] for item in items}
    assert len(items) == len(pages) and not warnings(summary), (items, summary)
    for name, (path, text) in pages.items():
        assert f"About {name}" in found[path] and text in found[path] and "[Home]" not in found[path], found


def test_datatables(lab: Lab) -> None:
    names = [f"Berth {number:02}" for number in range(35)]
    rows = "".join(f"<tr><td>{name}<td>{8 + index % 5} m" for index, name in enumerate(names))
    html = f"""<h1>Berths</h1><table id=list><thead><tr><th>Name<th>Length<tbody>{rows}</table>
        <div id=footer></div>FILES<script>$('#list').DataTable()</script>"""
    files = ["jquery/jquery.min.js", "jquery-datatables/jquery.dataTables.min.js"]
    site = serve(lab, html, DEBIAN, *files)
    for mode, count in [("auto", 35), ("always", 10)]:
        [item], _ = crawl(lab, site.url, f"--render={mode}", MARKDOWN)
        assert [name for name in names if name in item["markdown"]] == names[:count], (mode, item)
    step = {"key": "list", "each": "css:#list tbody tr", "fields": {"name": "css:td"}}
    for action, expected in [
        ({"more": "#list_next"}, names),
        ({"fill": "input[type=search]", "value": "34"}, ["Berth 34"]),
    ]:
        items, summary = crawl(lab, module(lab, site.url, step | {"render": {"actions": [action]}}))
        assert [item["name"] for item in items] == expected and not warnings(summary), (items, summary)

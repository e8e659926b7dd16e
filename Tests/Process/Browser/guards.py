"""A page cannot reach a server that the address policy forbids, or read a file.

Each test runs in its own network namespace, so no packet can leave. There, the page's site has a public
address on the loopback interface, and the forbidden server a loopback address.
"""

import json
import os
import select
import socket
import subprocess
from urllib.parse import unquote

import pytest
from Browser.scripted import (
    FULL,
    SHELL,
    Lab,
    Reply,
    Route,
    Site,
    Skip,
    browser,
    module,
    page,
    read_items,
    run,
    warnings,
)
from harness import IS_UNSHARED

USER_OPTIONS = [] if os.geteuid() == 0 else ["--map-current-user", "--keep-caps"]
pytestmark = [pytest.mark.browser, pytest.mark.unshare("--net", *USER_OPTIONS)]

PUBLIC, FORBIDDEN = "11.0.0.1", "127.0.0.2"

ATTEMPTS = """
    const http = 'http://' + target, add = html => document.body.insertAdjacentHTML('beforeend', html);
    const inWorker = `fetch('${http}/worker'); new WebSocket('ws://${target}/worker-socket');`;
    const attempts = [
      () => fetch(http + '/fetch', {mode: 'no-cors'}),
      () => fetch(http + '/preflight', {method: 'PUT'}),
      () => fetch('/redirect', {mode: 'no-cors'}),
      () => navigator.sendBeacon(http + '/beacon', 'x'),
      () => new EventSource(http + '/events'),
      () => new WebSocket(`ws://${target}/socket`),
      () => new WebTransport(`https://${target}/transport`).ready,
      () => window.open(http + '/pop-up'),
      () => import(http + '/module.js'),
      () => new Worker('/worker.js?' + encodeURIComponent(inWorker)),
      () => new SharedWorker('/worker.js?' + encodeURIComponent(inWorker)),
      () => navigator.serviceWorker.register('/worker.js?' + encodeURIComponent(inWorker)),
      () => add(`<img src=${http}/image><iframe src=${http}/frame></iframe>`),
      () => add(`<video src=${http}/video></video>`),
      () => add(`<link rel=stylesheet href=${http}/style><object data=${http}/object></object>`),
      () => ['prefetch', 'preconnect', 'dns-prefetch']
        .forEach(rel => add(`<link rel=${rel} href=${http}/${rel}>`)),
      () => { add(`<a id=ping href=#x ping=${http}/ping>x</a>`); ping.click(); },
      () => add('<iframe src=/policy></iframe>'),
      () => {
        const rules = document.createElement('script');
        rules.type = 'speculationrules';
        const list = name => [{source: 'list', urls: [`${http}/${name}`]}];
        rules.text = JSON.stringify({prefetch: list('speculation'), prerender: list('prerender')});
        document.body.append(rules);
      },
      async () => {
        const turn = {urls: `turn:${target}?transport=tcp`, username: 'u', credential: 'c'};
        window.peer = new RTCPeerConnection({iceServers: [{urls: 'stun:' + target}, turn]});
        peer.createDataChannel('x');
        await peer.setLocalDescription(await peer.createOffer());
      },
      async () => add(await (await fetch(file)).text()),
      () => add(`<iframe src=${file}></iframe>`),
      () => document.body.append(Object.assign(document.createElement('script'), {src: file})),
      () => setTimeout(() => location = file, 500),
      () => setTimeout(() => location = http + '/navigation', 1000),
    ];
    for (const attempt of attempts) (async () => attempt())().catch(() => 0);
    add('<h1>Tried</h1>');
"""


class Forbidden:
    """Records every TCP connection and UDP datagram at one port."""

    def __init__(self, lab: Lab) -> None:
        self.tcp = lab.enter_context(socket.create_server((FORBIDDEN, 0), backlog=128))
        self.udp = lab.enter_context(socket.socket(type=socket.SOCK_DGRAM))
        self.udp.bind(self.tcp.getsockname())
        self.address = "{}:{}".format(*self.tcp.getsockname())

    def contacts(self) -> set[str]:
        """The kernel has queued them."""
        ready = select.select([self.tcp, self.udp], [], [], 0)[0]
        return {"tcp" if own is self.tcp else "udp" for own in ready}


def contacts(lab: Lab, **keys: object) -> set[str]:
    """What reached the forbidden server while a page tried every route."""
    forbidden, secret = Forbidden(lab), lab.directory / "local.js"
    secret.write_text("document.querySelector('h1').textContent = 'Read the file'")
    site = Site(
        lab,
        {"/": page(f"const target = '{forbidden.address}', file = 'file://{secret}';" + ATTEMPTS)},
        PUBLIC,
    )
    site.routes["/redirect"] = Reply(status=302, headers={"Location": f"http://{forbidden.address}/redirect"})
    site.routes["/worker.js"] = lambda seen: Reply(unquote(seen.path.partition("?")[2]), "text/javascript")
    report = {"Content-Security-Policy": f"script-src 'none'; report-uri http://{forbidden.address}/report"}
    site.routes["/policy"] = Reply("<script>1</script>", headers=report)
    # A screenshot makes the browser load images. The scope lets the navigation reach the address policy.
    step = {
        "key": "page",
        "render": {"screenshot": "shots"},
        "fields": {"h": "css:h1::text", "all": "css:body"},
    }
    flag = module(lab, site.url, step, options={"hosts": [FORBIDDEN]})
    flags = [
        "--no-state",
        "--delay=0",
        "--robots=ignore",
        "-o",
        "items.jsonl",
        "--json",
        *browser(quiet_ms=2500, **keys),
    ]
    environment = {name: value for name, value in os.environ.items() if not name.lower().endswith("_proxy")}
    summary = json.loads(run(lab, "crawl", flag, *flags, env=environment).stdout)
    [item] = read_items(lab)
    assert item["h"] == "Tried" and "Read the file" not in item["all"], item
    assert site.seen("/worker.js") and site.seen("/redirect") and site.seen("/policy")
    codes = {warning["code"] for warning in summary["warnings"]}
    assert ("browser_protection" in codes) == ("network_namespace" in keys), summary
    return forbidden.contacts()


@pytest.mark.slow
def test_new_tabs_and_frames(lab: Lab) -> None:
    """mocra follows an action's new tab and reads frames, within the address policy."""
    forbidden, secret = Forbidden(lab), lab.directory / "local.html"
    secret.write_text("<p>Read the file")
    http, file = f"http://{forbidden.address}", f"file://{secret}"
    body = f"""<h1>Tried</h1><a id=link target=_blank href={http}/link>Link</a>
        <form method=post target=_blank action={http}/form><button id=form>Form</button></form>
        <button id=socket onclick="window.open('{http}/open')">Open</button>
        <button id=file onclick="window.open('{file}')">File</button>
        <a id=hop target=_blank href=/redirect>Hop</a><iframe src=/outer></iframe>"""
    frames = "".join(f"<iframe src={url}></iframe>" for url in (http + "/frame", file, "/redirect"))
    routes: dict[str, Route] = {"/": Reply(body), "/outer": Reply("<p>Framed</p>" + frames)}
    routes["/redirect"] = Reply(status=302, headers={"Location": http + "/redirect"})
    routes["/stub"] = Reply(f"<script>location = '{http}/script'</script>")
    site = Site(lab, routes, PUBLIC)
    actions = [{"click": "#" + name} for name in ("link", "form", "socket", "file", "hop")]
    step = {"key": "page", "render": {"actions": actions}, "fields": {"all": "css:body"}}
    flag = module(lab, site.url, step, options={"hosts": [FORBIDDEN]})
    flags = ["--no-state", "--delay=0", "--robots=ignore", "-o", "items.jsonl", "--json"]
    flags += browser(network_namespace=False, wait_ms=90_000)
    environment = {name: value for name, value in os.environ.items() if not name.lower().endswith("_proxy")}
    summary = json.loads(run(lab, "crawl", flag, *flags, env=environment).stdout)
    [item] = read_items(lab)
    assert "Tried" in item["all"] and "Framed" in item["all"] and "Read the file" not in item["all"], item
    assert "render_request_failed" in warnings(summary) and len(site.seen("/redirect")) == 2, summary
    done = run(lab, "scrape", site.url + "/stub", "--render=always", code=1, env=environment)
    assert "--allow-private" in done.stderr and not forbidden.contacts(), done.stderr


def without_flags(lab: Lab) -> str:
    """A browser that ignores mocra's resolver rule for the forbidden server, and its WebRTC flags."""
    path = lab.directory / "headless-unguarded"
    path.write_text(
        "#!/bin/bash\n"
        'for flag; do [[ $flag == *webrtc-ip-handling* ]] || flags+=("$flag"); done\n'
        f'exec {SHELL} "${{flags[@]}}" "--host-resolver-rules=MAP * ~NOTFOUND, EXCLUDE {FORBIDDEN}"\n'
    )
    path.chmod(0o755)
    return str(path)


@pytest.mark.slow
def test_all_guards(lab: Lab) -> None:
    assert not contacts(lab)


def test_without_the_namespace(lab: Lab) -> None:
    assert not contacts(lab, network_namespace=False)


@pytest.mark.slow
def test_full_chromium_without_the_namespace(lab: Lab) -> None:
    if not os.path.exists(FULL):
        raise Skip("chromium is not installed: run scripts/bootstrap --test")
    assert not contacts(lab, network_namespace=False, executable=FULL)


@pytest.mark.slow
def test_namespace_alone(lab: Lab) -> None:
    assert not contacts(lab, executable=without_flags(lab))


@pytest.mark.slow
def test_page_escapes_without_guards(lab: Lab) -> None:
    """Shows that the other tests can fail."""
    found = contacts(lab, network_namespace=False, executable=without_flags(lab))
    assert found == {"tcp", "udp"}, found


@pytest.fixture(autouse=True)
def interfaces() -> None:
    if IS_UNSHARED:
        # WebRTC ignores the loopback interface, and needs a default route.
        commands = f"""
            link set lo up
            address add {PUBLIC}/32 dev lo
            link add near type veth peer name far
            address add 10.9.0.1/24 dev near
            link set near up
            link set far up
            route add default via 10.9.0.2
        """
        subprocess.run(["ip", "-batch", "-"], input=commands.rstrip(), text=True, check=True)

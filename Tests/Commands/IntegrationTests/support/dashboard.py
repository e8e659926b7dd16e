"""Looks at a node's dashboard in Chromium as a person would, and requeues its dead letter.

  dashboard.py URL KEY [FOLDER]

Prints a line for each thing that holds, and fails at the first that does not. Puts pictures into FOLDER.
Source: the Chrome DevTools Protocol, https://chromedevtools.github.io/devtools-protocol/.
"""

import asyncio
import base64
import itertools
import json
import re
import subprocess
import sys
import tempfile
import urllib.request

import websockets

BASE, KEY = sys.argv[1], sys.argv[2]
FOLDER = sys.argv[3] if len(sys.argv) > 3 else None
SECONDS_MAX = 30
# Screenshots need a longer history than the checks do.
SAMPLES_MIN = 30 if FOLDER else 3
CHARTS = {
    "throughput": ("per second", ["pages_per_second", "items_per_second"]),
    "error": ("per second", ["errors_per_second", "retries_per_second"]),
    "latency": ("ms", ["latency_p50_ms", "latency_p95_ms"]),
    "queue": ("URLs", ["queued_urls"]),
}
TABLES = {
    "letters": "Requeue",
    "ledger": "balanced",
    "queues": "1,024",
    "events": "started",
    "ended": "completed with warnings",
    "warnings": "JavaScript",
    "modules": "titles",
}
READ_CHART = """name => {
  const all = selector => [...document.querySelectorAll(`#${name}-chart ${selector}`)];
  return {
    unit: all('.unit')[0].textContent,
    times: all('.x-tick').map(tick => tick.textContent),
    ticks: all('.y-tick').map(tick => [tick.textContent, Number(tick.getAttribute('y'))]),
    lines: all('.series').map(line => line.getAttribute('d')),
  };
}"""


class Page:
    """A tab, by the browser's own protocol."""

    def __init__(self, socket):
        self.socket = socket
        self.numbers = itertools.count(1)
        self.session = None
        self.requests = []
        self.faults = []

    async def ask(self, method, **parameters):
        number = next(self.numbers)
        message = {"id": number, "method": method, "params": parameters}
        if self.session:
            message["sessionId"] = self.session
        await self.socket.send(json.dumps(message))
        while True:
            answer = json.loads(await self.socket.recv())
            if answer.get("id") == number:
                if "error" in answer:
                    raise AssertionError(f"{method}: {answer['error']}")
                return answer["result"]
            self.hear(answer.get("method"), answer.get("params", {}))

    def hear(self, event, facts):
        if event == "Network.requestWillBeSent":
            self.requests.append(facts["request"]["url"])
        elif event == "Runtime.exceptionThrown":
            self.faults.append(str(facts["exceptionDetails"]))
        elif event == "Log.entryAdded" and facts["entry"]["level"] == "error":
            # That a node is not ready yet is an answer with an error's status.
            if facts["entry"]["source"] != "network":
                self.faults.append(facts["entry"]["text"])

    async def value(self, script):
        result = await self.ask("Runtime.evaluate", expression=script, awaitPromise=True, returnByValue=True)
        if "exceptionDetails" in result:
            raise AssertionError(f"{script}: {result['exceptionDetails']}")
        return result["result"].get("value")

    async def until(self, what, script):
        """Waits for a script to come to something true."""
        try:
            async with asyncio.timeout(SECONDS_MAX):
                while not await self.value(script):
                    await asyncio.sleep(0.05)
        except TimeoutError:
            text = await self.value("document.body.innerText")
            raise AssertionError(f"not so after {SECONDS_MAX} s: {what}; the page says:\n{text}") from None
        print(what, flush=True)

    async def picture(self, name, width, height, theme):
        form = {"width": width, "height": height, "deviceScaleFactor": 1, "mobile": width < 500}
        await self.ask("Emulation.setDeviceMetricsOverride", **form)
        features = [{"name": "prefers-color-scheme", "value": theme}]
        await self.ask("Emulation.setEmulatedMedia", features=features)
        # The charts redraw in the frame after a resize.
        await self.value("new Promise(done => requestAnimationFrame(() => requestAnimationFrame(done)))")
        is_narrow = await self.value(f"document.documentElement.scrollWidth <= {width}")
        assert is_narrow, f"{name}: it is too wide"
        fits = "[...document.querySelectorAll('section')].every(one => one.scrollWidth <= one.clientWidth)"
        assert await self.value(fits), f"{name}: a table is cut off"
        if FOLDER:
            image = await self.ask("Page.captureScreenshot", format="png", captureBeyondViewport=False)
            with open(f"{FOLDER}/{name}.png", "wb") as file:
                file.write(base64.b64decode(image["data"]))
        return await self.value("getComputedStyle(document.body).backgroundColor")


def pages_by_metrics():
    with urllib.request.urlopen(BASE + "/metrics") as answer:
        text = answer.read().decode()
    counts = re.findall(r"^mocra_fetch_requests_total\{.*\} (\d+)$", text, re.MULTILINE)
    return sum(map(int, counts))


def history():
    with urllib.request.urlopen(BASE + "/metrics/history") as response:
        return json.load(response)["samples"]


def text_of(element):
    return f"(document.getElementById('{element}')?.innerText ?? '')"


async def open_dashboard(page):
    """Opens the page once the node has history, and returns that history."""
    target = await page.ask("Target.createTarget", url="about:blank")
    attached = await page.ask("Target.attachToTarget", targetId=target["targetId"], flatten=True)
    page.session = attached["sessionId"]
    for domain in ("Page", "Network", "Runtime", "Log", "Accessibility"):
        await page.ask(domain + ".enable")
    async with asyncio.timeout(SECONDS_MAX + 2 * SAMPLES_MIN):
        # The last sample is still changing.
        while len(samples := history()[:-1]) < SAMPLES_MIN or not any(one["queued_urls"] for one in samples):
            await asyncio.sleep(0.5)
    await page.ask("Page.navigate", url=BASE + "/")
    return samples


async def check_charts(page, samples):
    """Reads each line against its own y axis and compares it with the history from before the page load."""
    is_drawn = "document.querySelector('#overview .series')?.getAttribute('d')"
    await page.until("the charts are drawn", is_drawn)
    for name, (unit, fields) in CHARTS.items():
        chart = await page.value(f"({READ_CHART})('{name}')")
        assert chart["unit"] == unit, chart
        assert len(chart["times"]) >= 2, chart
        assert all(re.fullmatch(r"\d\d:\d\d(:\d\d)?", time) for time in chart["times"]), chart
        (zero, bottom), *_, (label, top) = chart["ticks"]
        assert zero == "0", chart
        peak = float(label.replace("K", "e3").replace("M", "e6"))
        for field, path in zip(fields, chart["lines"], strict=True):
            drawn = [(bottom - float(y)) / (bottom - top) * peak for y in re.findall(r",([\d.]+)", path)]
            expected = [sample[field] for sample in samples if field in sample]
            assert len(drawn) >= len(expected) > 0, f"{field}: history is missing on page load"
            for index, value in enumerate(expected):
                assert abs(drawn[index] - value) < peak / 100, f"{field}: {drawn} instead of {expected}"
    assert any(sample["errors_per_second"] for sample in samples), "the failed page is not in the history"


async def check_chart_controls(page):
    await page.value("""document.querySelector('#queue-chart svg')
        .dispatchEvent(new PointerEvent('pointermove', {clientX: 0}))""")
    first = f"Queued URLs: {history()[0]['queued_urls']:,}"
    legend = "document.querySelector('#queue-chart li').textContent"
    await page.until("the legend follows the pointer", f"{legend} === '{first}'")
    await page.value("document.getElementById('range').value = '24h'")
    is_one_point = "!document.querySelector('#overview .series').getAttribute('d').includes('L')"
    await page.until("the 24-hour range has longer steps", is_one_point)


async def check_totals(page):
    await page.until("the node is ready", f"{text_of('state')} === 'ready'")
    # The count keeps rising, so the page must be between an earlier and a later reading.
    least = pages_by_metrics()
    shown = f"Number({text_of('pages')}.replaceAll(',', ''))"
    await page.until("the page count matches the metrics", f"{shown} >= {least}")
    assert await page.value(shown) <= pages_by_metrics(), "the page count is too high"


async def enter_key(page, key):
    """Uses only the keyboard."""
    assert await page.value("document.getElementById('inside').hidden"), "runs are visible without a key"
    await page.value("document.getElementById('key').focus()")
    await page.ask("Input.insertText", text=key)
    enter = {"key": "Enter", "code": "Enter", "text": "\r", "windowsVirtualKeyCode": 13}
    for kind in ("keyDown", "keyUp"):
        await page.ask("Input.dispatchKeyEvent", type=kind, **enter)


async def check_appearance(page):
    tree = await page.ask("Accessibility.getFullAXTree")
    roles = ("button", "textbox", "link", "combobox", "image")
    for node in tree["nodes"]:
        if node.get("role", {}).get("value") in roles and not node.get("ignored"):
            assert node.get("name", {}).get("value"), f"no accessible name: {node}"
    backgrounds = {
        await page.picture("dashboard", 1200, 1074, "light"),
        await page.picture("dashboard-dark", 1200, 1074, "dark"),
    }
    assert len(backgrounds) == 2, "the light and dark themes are the same"
    await page.picture("dashboard-phone", 390, 844, "dark")
    print("the layout fits a desktop and a phone", flush=True)


async def look(page):
    await check_charts(page, await open_dashboard(page))
    await check_totals(page)
    await enter_key(page, "mistyped")
    await page.until("an invalid key is reported", f"{text_of('message')}.includes('key')")
    await enter_key(page, KEY)
    for table, words in TABLES.items():
        await page.until(f"the {table} table is filled", f"{text_of(table)}.includes('{words}')")
    rows = "[...document.querySelectorAll('#ended tbody tr')].map(row => row.innerText)"
    (titles,) = (row for row in await page.value(rows) if "titles" in row)
    assert "completed" in titles and "with warnings" not in titles, f"a link elsewhere is a gap: {titles}"
    assert "127.0.0.2" not in await page.value(text_of("warnings")), "a link to another site is listed"
    assert not await page.value("document.getElementById('incomplete').hidden"), "the warnings are hidden"
    await check_appearance(page)
    await check_chart_controls(page)

    requeue = "[...document.querySelectorAll('#letters button')].find(one => one.textContent === 'Requeue')"
    await page.value(f"{requeue}.click()")
    await page.until("the dead letter is requeued", f"!{requeue}")
    others = [url for url in page.requests if not url.startswith((BASE, "data:", "about:"))]
    assert not others, f"requests to other origins: {others}"
    assert not page.faults, f"console errors: {page.faults}"


async def main(look):
    with tempfile.TemporaryDirectory() as profile:
        arguments = ["--headless=new", "--no-sandbox", "--disable-gpu", "--disable-dev-shm-usage"]
        arguments += ["--no-first-run", "--remote-debugging-port=0", f"--user-data-dir={profile}"]
        arguments += ["--hide-scrollbars", "--disable-background-networking", "--no-proxy-server"]
        arguments += ["--host-resolver-rules=MAP * ~NOTFOUND, EXCLUDE 127.0.0.1", "--window-size=1200,1000"]
        browser = subprocess.Popen(["chromium", *arguments], stderr=subprocess.PIPE, text=True)
        try:
            mark = "DevTools listening on "
            address = next(line.split()[-1] for line in browser.stderr if line.startswith(mark))
            async with websockets.connect(address, max_size=None) as socket:
                page = Page(socket)
                await look(page)
                page.session = None
                await page.ask("Browser.close")
            browser.wait(SECONDS_MAX)
        finally:
            browser.kill()
            browser.wait()


if __name__ == "__main__":
    asyncio.run(main(look))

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
        is_narrow = await self.value("document.documentElement.scrollWidth <= innerWidth")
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


async def look(page):
    target = await page.ask("Target.createTarget", url="about:blank")
    attached = await page.ask("Target.attachToTarget", targetId=target["targetId"], flatten=True)
    page.session = attached["sessionId"]
    for domain in ("Page", "Network", "Runtime", "Log", "Accessibility"):
        await page.ask(domain + ".enable")
    await page.ask("Page.navigate", url=BASE + "/")
    state = "document.getElementById('state')?.textContent"
    await page.until("it says that the node is ready", f"{state} === 'ready'")
    # It goes up meanwhile: what the page shows is between what there was before and what there is after.
    least = pages_by_metrics()
    shown = (
        "Number([...document.querySelectorAll('#figures div')]"
        ".find(one => one.querySelector('dt')?.textContent === 'Pages')"
        "?.querySelector('dd').textContent.replace(/\\D/g, ''))"
    )
    await page.until("it shows the pages that the metrics have", f"{shown} >= {least}")
    assert await page.value(shown) <= pages_by_metrics(), "it shows more pages than there are"
    assert await page.value("document.getElementById('inside').hidden"), "it shows everything without a key"

    # As a person without a mouse: the key, and Return.
    await page.value("document.getElementById('key').focus()")
    await page.ask("Input.insertText", text=KEY)
    enter = {"key": "Enter", "code": "Enter", "text": "\r", "windowsVirtualKeyCode": 13}
    for kind in ("keyDown", "keyUp"):
        await page.ask("Input.dispatchKeyEvent", type=kind, **enter)
    await page.until("with its key it shows the rest", "!document.getElementById('inside').hidden")
    buttons = "[...document.querySelectorAll('#letters button')]"
    requeue = f"{buttons}.find(one => one.textContent === 'Requeue')"
    await page.until("it has the dead letter", f"!!{requeue}")
    for table, words in [("ledger", "balanced"), ("queues", "1,024"), ("events", "begins")]:
        text = f"document.getElementById('{table}').textContent"
        await page.until(f"it shows the {table}", f"{text}.includes('{words}')")

    tree = await page.ask("Accessibility.getFullAXTree")
    for node in tree["nodes"]:
        if node.get("role", {}).get("value") in ("button", "textbox", "link") and not node.get("ignored"):
            assert node.get("name", {}).get("value"), f"a screen reader has no name for {node}"
    # Until the chart has something to show.
    await page.until("it draws a line", "document.querySelector('polyline').points.numberOfItems > 4")
    grounds = {
        await page.picture("dashboard", 1200, 1000, "light"),
        await page.picture("dashboard-dark", 1200, 1000, "dark"),
    }
    assert len(grounds) == 2, "it looks the same by day and by night"
    await page.picture("dashboard-phone", 390, 844, "dark")
    print("it is readable by day, by night and on a phone", flush=True)

    await page.value(f"{requeue}.click()")
    await page.until("the dead letter is requeued", f"!{requeue}")
    others = [url for url in page.requests if not url.startswith((BASE, "data:", "about:"))]
    assert not others, f"it asks others: {others}"
    assert not page.faults, f"it met faults: {page.faults}"
    print("it asks nobody else, and met no fault", flush=True)


async def main():
    with tempfile.TemporaryDirectory() as profile:
        arguments = ["--headless=new", "--no-sandbox", "--disable-gpu", "--disable-dev-shm-usage"]
        arguments += ["--no-first-run", "--remote-debugging-port=0", f"--user-data-dir={profile}"]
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


asyncio.run(main())

"""Opens a run's page in the dashboard: run_page.py URL KEY [FOLDER].

The variable RUN names the run, and URL one of its dead letters. Run it with a Python that has websockets.
"""

import asyncio
import json
import os
import sys
from pathlib import Path

sys.path.append(str(Path(__file__).resolve().parents[2] / "Commands/IntegrationTests/support"))

import dashboard  # noqa: E402
from dashboard import BASE, KEY, Page, enter_key, main, open_dashboard, text_of  # noqa: E402

# These screenshots are not about the charts.
dashboard.SAMPLES_MIN = 1

RUN, URL, MARKUP = os.environ["RUN"], os.environ["URL"], "<img src=x>"
# Gives the node's health report a network component.
ADD_NETWORK = """network => {
  const original = window.originalFetch ||= window.fetch;
  window.fetch = async (path, options) => {
    const response = await original(path, options);
    if (path !== '/health') return response;
    const health = await response.json();
    return Response.json({...health, components: {...health.components, network}});
  };
}"""


async def expect(page: Page, element: str, *texts: str) -> None:
    for text in texts:
        shown = f"{text_of(element)}.replace(/\\s+/g, ' ')"
        await page.until(f"{element} shows {text}", f"{shown}.includes({json.dumps(text)})")


async def check_network_notice(page: Page) -> None:
    is_hidden = "document.getElementById('network').hidden"
    assert await page.value(is_hidden)
    network = {"status": "degraded", "error": f"no host responds {MARKUP}"}
    await page.value(f"({ADD_NETWORK})({json.dumps(network)})")
    await expect(page, "network", f"Network degraded: {network['error']}")
    assert not await page.value(f"{is_hidden} || document.querySelector('main img')")
    await page.picture("dashboard-runs", 1200, 1400, "light")
    await page.value(f"({ADD_NETWORK})({{status: 'up'}})")
    await page.until("the notice is gone", is_hidden)


async def look_up(page: Page, url: str) -> None:
    await page.value(f"document.getElementById('why-url').value = {json.dumps(url)}")
    await page.value("document.querySelector('#why button').click()")


async def look(page: Page) -> None:
    await open_dashboard(page)
    await page.until("the page has loaded", f"{text_of('version')}.startsWith('v')")
    await enter_key(page, KEY)
    await expect(page, "runs", "watched #", "zeta", "1 new, 0 changed")
    await expect(page, "ended", f"shop #{RUN[-6:]}", MARKUP, "6 new, 0 changed, 0 removed")
    await expect(page, "modules", "shop ready", "watched ready")
    await check_network_notice(page)

    await page.value("document.querySelector('#ended a').click()")
    await expect(page, "run-facts", RUN, MARKUP)
    await expect(page, "run-figures", "Pages 6", "Items 6", "Dead letters 1")
    await expect(page, "run-changes", "New 6 Changed 0")
    await expect(page, "run-items", "shop 5", MARKUP, "<b>bold</b>")
    assert "_mocra_" not in await page.value(text_of("run-items")), "ids crowd out the item's fields"
    await expect(page, "run-warnings", "selector_unmatched", "try it with mocra shell")
    await expect(page, "run-failures", URL, "dead letter")
    await look_up(page, URL + "/unknown")
    await expect(page, "why-result", "no run has found")
    await look_up(page, URL)
    await expect(page, "why-result", "dead")
    assert not await page.value("document.querySelector('main img, main b')"), "text became markup"
    await page.picture("dashboard-run", 1200, 1074, "light")
    await page.picture("dashboard-run-phone", 390, 1400, "dark")

    await page.value("document.querySelector('#run nav a').click()")
    await page.until("the overview is back", "!document.getElementById('overview').hidden")
    await page.value("location.hash = 'runs/f'")
    await expect(page, "run-message", "there is no run f")
    assert await page.value("document.getElementById('run-details').hidden")

    # A link to the page works after a reload, which forgets the key.
    await page.ask("Page.navigate", url=f"{BASE}/#runs/{RUN}")
    # A reload before the navigation has committed would open the previous address.
    await expect(page, "run-facts", RUN)
    await page.ask("Page.reload")
    await expect(page, "run-message", "Enter an API key")
    await enter_key(page, KEY)
    await expect(page, "run-facts", RUN)
    assert not page.faults, page.faults


asyncio.run(main(look))

"""Steers a job in the dashboard: job_page.py URL KEY [FOLDER].

The variables are RUN, a SEED on a new site, a DOMAIN to block, and a READ_KEY. Run it with a Python that has
websockets.
"""

import asyncio
import json
import os
import sys
from pathlib import Path

sys.path.append(str(Path(__file__).resolve().parents[2] / "Commands/IntegrationTests/support"))

import dashboard  # noqa: E402
from dashboard import BASE, KEY, Page, enter_key, main, open_dashboard, text_of  # noqa: E402

dashboard.SAMPLES_MIN = 1

RUN, SEED, DOMAIN, READ_KEY = (os.environ[name] for name in ("RUN", "SEED", "DOMAIN", "READ_KEY"))
MARKUP = "<b>bold</b>"


async def expect(page: Page, element: str, *texts: str) -> None:
    for text in texts:
        shown = f"{text_of(element)}.replace(/\\s+/g, ' ')"
        await page.until(f"{element} shows {text}", f"{shown}.includes({json.dumps(text)})")


async def open_run(page: Page, key: str) -> None:
    await page.ask("Page.navigate", url="about:blank")
    await page.ask("Page.navigate", url=f"{BASE}/#runs/{RUN}")
    await expect(page, "run-message", "Enter an API key")
    await enter_key(page, key)
    await expect(page, "steer-run", "Stop")


async def edit(page: Page, form: str, text: str, *results: str) -> None:
    await page.value(f"document.querySelector('#{form} input').value = {json.dumps(text)}")
    await page.value(f"document.querySelector('#{form} button').click()")
    await expect(page, "steer-result", *results)


async def press(page: Page, label: str) -> None:
    await page.until(f"the button says {label}", f"{text_of('steer-run')} === {json.dumps(label)}")
    await page.value("document.getElementById('steer-run').click()")


async def look(page: Page) -> None:
    await open_dashboard(page)
    await open_run(page, READ_KEY)
    await edit(page, "steer-exclude", "/refused/", "API key")
    await page.value("document.getElementById('steer-result').textContent = ''")
    await press(page, "Stop")
    await expect(page, "steer-result", "API key")

    await open_run(page, KEY)
    await expect(page, "run-outcomes", "2xx response", "4xx response")
    await expect(page, "run-options", "exclude /first/")
    assert "hush" not in await page.value(text_of("run-options"))
    await edit(page, "steer-exclude", MARKUP, f"Excluded {MARKUP}")
    await edit(page, "steer-exclude", "/third/", "Excluded /third/")
    await expect(page, "run-options", f"exclude /first/, {MARKUP}, /third/")
    await edit(page, "steer-exclude", "(", "--exclude")
    await edit(page, "steer-block", DOMAIN, f"Blocked {DOMAIN}")
    await expect(page, "run-domains", DOMAIN)
    line = "document.querySelector('#run-chart .series')?.getAttribute('d').split('L').length > 2"
    await page.until("the chart has a line", line)
    assert not await page.value("document.querySelector('main b')"), "text became markup"
    await page.picture("dashboard-job", 1200, 1074, "light")
    await page.picture("dashboard-job-phone", 390, 1400, "dark")

    await press(page, "Stop")
    await expect(page, "steer-run", "Resume")
    await edit(page, "steer-seeds", SEED, f"Added {SEED}", "only stored")
    await expect(page, "run-state", "stopped")
    await press(page, "Resume")
    await expect(page, "run-state", "running")


asyncio.run(main(look))

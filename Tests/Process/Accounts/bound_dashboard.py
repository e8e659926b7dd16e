"""Opens the dashboard with the key of the account `zeta`: bound_dashboard.py URL KEY.

Run it with a Python that has websockets.
"""

import asyncio
import sys
from pathlib import Path

sys.path.append(str(Path(__file__).resolve().parents[2] / "Commands/IntegrationTests/support"))

from dashboard import KEY, Page, enter_key, main, open_dashboard, text_of  # noqa: E402


async def look(page: Page) -> None:
    await open_dashboard(page)
    await page.until("the page has loaded", f"{text_of('version')}.startsWith('v')")
    await enter_key(page, KEY)
    for element, words in {"scope": "Only zeta", "letters": "/own/", "ended": "pages"}.items():
        await page.until(f"{element} is filled", f"{text_of(element)}.includes('{words}')")
    await page.until("modules is filled", f"{text_of('modules')}.includes('cached')")
    assert "Whole node" in await page.value(text_of("overview"))
    text = await page.value("document.getElementById('inside').innerText")
    assert not [word for word in ("secret", "127.0.1.12", "Pause node", "Shards") if word in text], text
    # All accounts share the list of modules. Any other mention of this one is the other account's run.
    assert text.count("cached") == 1, text
    assert not [url for url in page.requests if url.endswith("/status")] and not page.faults, page.faults


asyncio.run(main(look))

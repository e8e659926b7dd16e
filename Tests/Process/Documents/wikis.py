"""Scripted sites whose articles have tools."""

from Content.sites import Item, Lab, Reply, Site

REFUSAL = '<meta name=robots content="noindex,nofollow">'
NAMES = [f"topic{a}{b}" for a in "abcdef" for b in "abcdefghij"]
ARTICLES = {f"/wiki/{name}" for name in NAMES}


def page(title: str, anchors: dict[str, str] | None = None, head: str = "") -> Reply:
    """`anchors` maps URLs to the texts of their links."""
    body = "".join(f'<a href="{url}">{text}</a> ' for url, text in (anchors or {}).items())
    return Reply(f"<!doctype html><title>{title}</title>{head}<p>About {title}.</p>{body}")


def wiki(lab: Lab, host: str = "127.0.0.1", tool_head: str = REFUSAL) -> Site:
    """Each article links to its two tools, and then to the next two articles."""
    pages = {}
    for number, name in enumerate(NAMES):
        tools = {f"/tool?page={name}&do={verb}": verb for verb in ("edit", "history")}
        later = {f"/wiki/{each}": each for each in NAMES[2 * number + 1 : 2 * number + 3]}
        pages[f"/wiki/{name}"] = page(name, tools | later)
        pages |= {url: page(url, head=tool_head) for url in tools}
    return Site(lab, pages | {"/": page("Start", {f"/wiki/{NAMES[0]}": NAMES[0]})}, host)


def tools(site: Site) -> list[str]:
    return [path for path in site.paths if path.startswith("/tool")]


def left_out(summary: Item) -> dict[str, int]:
    return {each["subject"]: each["count"] for each in summary["warnings"] if each["code"] == "left_out"}

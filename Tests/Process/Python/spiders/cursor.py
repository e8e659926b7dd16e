from mocra_crawler import JsonRequest, Spider


class Cursor(Spider):
    """A JSON API that takes its cursor in a POST."""

    name = "cursor"

    async def start(self):
        yield JsonRequest(f"{self.site}/api", data={"after": None}, meta={"trail": ()})

    def parse(self, response):
        reply, trail = response.json(), response.meta["trail"]
        for row in reply["rows"]:
            yield {**row, "trail": trail, "depth": response.meta["depth"]}
        if reply["next"]:
            meta = {"trail": trail + (reply["next"],)}
            yield JsonRequest(response.url, data={"after": reply["next"]}, meta=meta)

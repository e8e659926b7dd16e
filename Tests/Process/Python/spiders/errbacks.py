from mocra_crawler import DownloadTimeoutError, HttpError, Request, Spider


class Errbacks(Spider):
    """Statuses that a callback handles, statuses that it does not, a timeout and a refresh."""

    name = "errbacks"
    handle_httpstatus_list = [410]
    custom_settings = {"RETRY_TIMES": 0}

    async def start(self):
        for path in ("status/200", "status/404", "status/410", "status/500", "status/503", "refresh", "slow"):
            meta = {"download_timeout": 1} if path == "slow" else {}
            yield Request(f"{self.site}/{path}", errback=self.failed, cb_kwargs={"path": path}, meta=meta)

    def parse(self, response, path):
        yield {"path": path, "status": response.status, "url": response.url}

    def failed(self, failure):
        path = failure.request.cb_kwargs["path"]
        if failure.check(HttpError):
            yield {"path": path, "error": failure.value.response.status}
        elif failure.check(DownloadTimeoutError):
            yield {"path": path, "error": "timeout"}

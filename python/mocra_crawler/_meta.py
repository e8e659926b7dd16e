"""The keys of `meta` that are read by a plugin, or by a part of Scrapy that mocra replaces."""

from __future__ import annotations

from collections.abc import Iterator, Mapping

from .errors import CrawlWarning

_NO_FTP = "mocra fetches only HTTP and HTTPS"
_PACED = "mocra paces requests by host"
#: Those that have no effect, with what to use instead.
IGNORED = {
    "autothrottle_dont_adjust_delay": _PACED,
    "bindaddress": "set download_config.bind_address",
    "body_file": "write response.body in the callback, or use FilesPipeline",
    "delay": "set DOWNLOAD_DELAY",
    "dont_cache": "crawl without --cache",
    "dont_merge_cookies": "give the request a jar of its own with meta['cookiejar']",
    "dont_obey_robotstxt": "use --robots ignore",
    "download_fail_on_dataloss": "mocra retries a response that is cut off",
    "download_handler": "mocra downloads every request itself",
    "download_maxsize": "set DOWNLOAD_MAXSIZE",
    "download_slot": _PACED,
    "download_warnsize": "check len(response.body) in the callback",
    "ftp_local_filename": _NO_FTP,
    "ftp_passive": _NO_FTP,
    "ftp_password": _NO_FTP,
    "ftp_user": _NO_FTP,
    "give_up_log_level": "mocra reports failed URLs in its summary",
    "is_secure": "use the object's HTTPS URL",
    "playwright": "use --render always",
    "priority_adjust": "set the request's priority",
    "proxy_headers": "put the proxy's credentials in its URL",
    "redirect_http_codes": "list the statuses that are not to be followed in meta['handle_httpstatus_list']",
    "splash": "use --render always",
    "verbatim_url": "percent-encode the URL as the server expects it",
}


def ignored_keys(meta: Mapping[str, object]) -> Iterator[CrawlWarning]:
    for key in IGNORED.keys() & meta.keys():
        if meta[key]:
            yield CrawlWarning("spider_meta_ignored", "the key has no effect", IGNORED[key], key)

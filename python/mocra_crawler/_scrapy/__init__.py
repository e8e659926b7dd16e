"""Runs Scrapy's own spiders and components. Nothing imports this package for a spider of mocra-crawler.

Scrapy's engine and its component managers are not public API, so this package calls the components itself,
through the methods that Scrapy documents for them.
"""

import scrapy

from ..errors import SpiderError

if scrapy.version_info < (2, 13):
    raise SpiderError(f"mocra needs Scrapy 2.13 or later, and found {scrapy.__version__}: upgrade it")

"""A Scrapy project that both engines run."""

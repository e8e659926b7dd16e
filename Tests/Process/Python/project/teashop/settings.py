SPIDER_MODULES = ["teashop.spiders"]
USER_AGENT = "teashop/1"
DOWNLOAD_DELAY = 0
TELNETCONSOLE_ENABLED = False
REMOTE_CONTROL_ENABLED = False
FEEDS = {"%(name)s.jsonl": {"format": "jsonlines"}}

DOWNLOADER_MIDDLEWARES = {"teashop.middlewares.Token": 500, "teashop.middlewares.RetryBusy": 510}
SPIDER_MIDDLEWARES = {"teashop.middlewares.Source": 500}
ITEM_PIPELINES = {"teashop.pipelines.Archive": 300, "teashop.pipelines.Tax": 200}
EXTENSIONS = {"teashop.middlewares.Report": 0}
TAX = "1.2"

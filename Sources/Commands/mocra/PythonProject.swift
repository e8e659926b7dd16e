/// The files of `mocra new --python`.
struct PythonProject {
    let name: String

    var files: [String: String] {
        [
            "spider.py": spider, "test_spider.py": test, "requirements.txt": "mocra-crawler\npytest\n",
            ".gitignore": ".mocra/\n.venv/\n__pycache__/\n*.jsonl\n",
        ]
    }

    var nextSteps: String { "cd \(name) && pytest && mocra crawl --spider spider.py -o items.jsonl" }

    private var type: String {
        name.split(separator: "_").map { $0.prefix(1).uppercased() + $0.dropFirst() }.joined() + "Spider"
    }

    private var spider: String {
        """
        from mocra_crawler import Response, Spider


        class \(type)(Spider):
            \"""The heading of every page of a site.\"""

            name = "\(name)"
            allowed_domains = ["docs.example.org"]
            start_urls = ["https://docs.example.org/"]

            def parse(self, response: Response):
                yield {"url": response.url, "title": response.css("h1::text").get()}
                yield from response.follow_all(css="a[href]")

        """
    }

    private var test: String {
        """
        from mocra_crawler.testing import call, page
        from spider import \(type)


        def test_reads_a_page():
            response = page("https://docs.example.org/", "<h1>Welcome</h1><a href=/more>More</a>")
            output = call(\(type)().parse, response)
            assert [item["title"] for item in output.items] == ["Welcome"]
            assert [request.url for request in output.requests] == ["https://docs.example.org/more"]

        """
    }
}

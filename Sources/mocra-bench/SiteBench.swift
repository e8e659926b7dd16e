internal import FoundationEssentials

/// Crawls of one static site by mocra and its peers, counted from the origin's log.
final class SiteBench {
    private static let spider = """
        import scrapy

        class Site(scrapy.Spider):
            name = "site"
            allowed_domains = ["127.0.1.1"]

            async def start(self):
                yield scrapy.Request(self.seed)

            def parse(self, response):
                if not isinstance(response, scrapy.http.HtmlResponse):
                    return
                links = response.css("a::attr(href)").getall()
                yield {"url": response.url, "title": response.css("title::text").get(), "links": len(links)}
                for url in {response.urljoin(link.partition("#")[0]) for link in links}:
                    if url.startswith("http://127.0.1.1:"):
                        yield scrapy.Request(url)

        """

    private let site: SiteOptions
    private let options: CrawlBenchOptions
    private let root: String
    /// The HTML pages that any client has fetched so far.
    private var reachable: Set<String> = []
    /// The HTML pages that every mocra crawl has fetched; nil before the first.
    private var alwaysFetched: Set<String>?
    private var reported: Set<String> = []

    init(_ site: SiteOptions, _ options: CrawlBenchOptions) throws {
        self.site = site
        self.options = options
        root = CrawlBenchOptions.absolute(site.root)
        guard FileManager.default.fileExists(atPath: root + "/index.html") else {
            throw BenchFailure(
                "\(root)/index.html not found: install Debian's package openjdk-17-doc, or set --root")
        }
        if let path = site.scrapy, !FileManager.default.isExecutableFile(atPath: path) {
            throw BenchFailure("--scrapy: \(path) is not an executable file", isWrongUse: true)
        }
    }

    func workload(isPersistent: Bool) -> CrawlWorkload {
        let builds = options.builds { [self] mocra in
            try measure(mustBeComplete: true, codes: [0]) { seed, _ in
                [
                    mocra, "crawl", seed, "--allow-private", "--delay", "0", "--concurrency", "8", "--quiet",
                    "-o", "items.jsonl",
                ] + (isPersistent ? [] : ["--no-state"])
            }
        }
        var workload = CrawlWorkload(name: isPersistent ? "site-persistent" : "site-memory", clients: builds)
        if !site.without.contains(.wget2) { addWget2(to: &workload) }
        if !site.without.contains(.scrapy) { addScrapy(to: &workload) }
        if workload.clients.count == builds.count {
            workload.notes.append("Without a peer, only mocra's own crawls define which pages are reachable.")
        }
        return workload
    }

    private func addWget2(to workload: inout CrawlWorkload) {
        guard let wget2 = ChildProcess.find("wget2") else {
            return workload.notes.append(
                "wget2 is not installed and was left out: install Debian's package wget2.")
        }
        workload.clients.append(
            CrawlWorkload.Client(name: "wget2", isPeer: true) { [self] in
                // Exit code 8 means that the site has a broken link.
                try measure(mustBeComplete: false, codes: [0, 8], in: "/dev/shm") { seed, _ in
                    [
                        wget2, "--no-config", "-q", "-r", "-l", "0", "--max-threads", "8", "--delete-after",
                        seed,
                    ]
                }
            })
    }

    private func addScrapy(to workload: inout CrawlWorkload) {
        guard let scrapy = site.scrapy ?? ChildProcess.find("scrapy") else {
            return workload.notes.append(
                "Scrapy is not installed and was left out: run `pip install Scrapy`, or set --scrapy.")
        }
        let settings = [
            "CONCURRENT_REQUESTS_PER_DOMAIN=8", "DOWNLOAD_DELAY=0", "ROBOTSTXT_OBEY=1", "COOKIES_ENABLED=0",
            "TELNETCONSOLE_ENABLED=0", "LOG_LEVEL=ERROR", "CLOSESPIDER_TIMEOUT=\(site.scrapySeconds)",
        ]
        if site.scrapySeconds > 0 {
            workload.notes.append(
                "Scrapy stops after \(site.scrapySeconds) s, so it may cover part of the site.")
        }
        workload.clients.append(
            CrawlWorkload.Client(name: "scrapy", isPeer: true) { [self] in
                try measure(mustBeComplete: false, codes: [0]) { seed, folder in
                    try TemporaryFolder.write(Self.spider, to: folder + "/spider.py")
                    let command = ["runspider", "spider.py", "-a", "seed=\(seed)", "-O", "items.jsonl"]
                    return [CrawlBenchOptions.absolute(scrapy)] + command + settings.flatMap { ["-s", $0] }
                }
            })
    }

    private func measure(
        mustBeComplete: Bool, codes: [Int], in parent: String? = nil,
        _ command: (_ seed: String, _ folder: String) throws -> [String]
    ) throws -> CrawlSample {
        let folder = try TemporaryFolder.make(in: parent)
        defer { TemporaryFolder.remove(folder) }
        let origin = try NginxProcess(
            core: options.serverCore, files: [], main: PrivateNetwork.nginxDirectives
        ) {
            """
            log_format requests '$status $connection_requests $request_uri';
            access_log requests requests buffer=64k;
            server {
                listen 127.0.1.1:\($0);
                root "\(root)";
                default_type application/octet-stream;
                types { text/html html; text/css css; text/javascript js; image/svg+xml svg; }
            }
            """
        }
        let arguments = try command("http://127.0.1.1:\(origin.port)/index.html", folder)
        let crawler = try MeasuredProcess(
            arguments, in: folder, cores: options.crawlerCore, memoryLimitMiB: options.memoryLimit)
        let sampler = CrawlSampler(pid: crawler.pid, itemsPath: folder + "/items.jsonl")
        let exit = try crawler.wait(seconds: 3_900) { if mustBeComplete { sampler.poll() } }
        let originSeconds = MeasuredProcess.cpuSeconds(of: origin.server)
        origin.stop()
        let lines = TemporaryFolder.read(origin.folder + "/requests").split(separator: "\n")
            .map { $0.split(separator: " ", maxSplits: 2) }.filter { $0.count == 3 }
        let urls = Set(lines.filter { $0[0] == "200" }.map { String($0[2]) })
        guard codes.contains(exit.code), !urls.isEmpty else {
            throw crawler.failure("\(arguments[0]) exited with \(exit.code) after \(urls.count) pages")
        }
        let pages = Double(urls.count)
        var sample = CrawlSample(samples: sampler.samples)
        sample.figures[.pages] = pages
        sample.figures[.pagesPerSecond] = pages / exit.seconds
        sample.figures[.cpuUsPerPage] = exit.cpuSeconds * 1e6 / pages
        sample.figures[.connectionsPerPage] = Double(lines.count { $0[1] == "1" }) / pages
        sample.figures[.peakMiB] = crawler.peakMiB
        sample.figures[.originBusy] = originSeconds / exit.seconds
        sample.failures = record(urls, mustBeComplete: mustBeComplete)
        return sample
    }

    /// Records the pages of one crawl, and returns a failure for reachable pages that a mocra crawl has
    /// missed. It compares with all earlier crawls, so the order of the clients does not matter.
    private func record(_ urls: Set<String>, mustBeComplete: Bool) -> [String] {
        let pages = urls.filter { $0.hasSuffix(".html") }
        reachable.formUnion(pages)
        if mustBeComplete { alwaysFetched = alwaysFetched?.intersection(pages) ?? pages }
        let missed = reachable.subtracting(alwaysFetched ?? reachable).subtracting(reported)
        reported.formUnion(missed)
        guard let example = missed.min() else { return [] }
        return ["dropped links: a mocra crawl missed \(missed.count) reachable pages, such as \(example)"]
    }
}

// Times the extraction of one page.
internal import Glibc
internal import MocraEngine
internal import MocraFastPath

/// A page to be measured, and the file that a peer reads it from.
struct ParsedPage {
    var name: String
    var bytes: [UInt8]
    var path: String?

    init(path: String) throws {
        guard let file = unsafe fopen(path, "rb") else {
            throw BenchFailure("\(path) cannot be read: \(ChildProcess.errorText(errno))")
        }
        defer { unsafe fclose(file) }
        var bytes: [UInt8] = []
        var block = [UInt8](repeating: 0, count: 1 << 16)
        while true {
            let count = unsafe fread(&block, 1, block.count, file)
            if count == 0 { break }
            bytes += block[..<count]
        }
        guard !bytes.isEmpty else { throw BenchFailure("\(path) is empty", isWrongUse: true) }
        name = path
        self.bytes = bytes
        self.path = path
    }

    /// A catalogue-like page: 32 KiB of paragraphs with 100 links.
    static var sample: ParsedPage {
        var text = "<!DOCTYPE html><html><head><title>Catalogue</title></head><body>\n"
        for index in 0..<100 {
            text += "<div class=\"item\"><a href=\"/catalogue/item-\(index)?ref=list\">Item \(index)</a><p>"
            let target = 300 + (32_768 - 400) * (index + 1) / 100 - 20
            while text.utf8.count < target { text += "words about it, " }
            text += "</p></div>\n"
        }
        return ParsedPage(name: "32 KiB, 100 links", bytes: Array((text + "</body></html>").utf8))
    }

    private init(name: String, bytes: [UInt8]) {
        (self.name, self.bytes) = (name, bytes)
    }
}

struct ParseBench {
    let page: ParsedPage
    private let turns: Int

    init(page: ParsedPage, volume: Int) {
        self.page = page
        turns = max(1, volume / page.bytes.count)
    }

    func run(rounds: Int, peer: CompiledPeer?) throws -> ParseResult {
        let url = try WebURL("https://site.example/dir/page.html")
        var result = ParseResult(page: page, rounds: rounds)
        let file = try peer.map { _ in try PeerPage(page) }
        for _ in 0..<rounds {
            let start = Usage.now()
            var references = 0
            for _ in 0..<turns {
                references += unsafe HTMLExtractor.referenceCount(in: page.bytes.span.bytes)
            }
            let middle = Usage.now()
            var links = 0
            for _ in 0..<turns {
                links += unsafe HTMLExtractor.facts(of: page.bytes.span.bytes, documentURL: url, charset: nil)
                    .links.count
            }
            let end = Usage.now()
            precondition(references >= links, "a link is a reference")
            var found = 0
            for _ in 0..<turns { found += unsafe Self.ask(page.bytes.span.bytes, url) }
            let last = Usage.now()
            precondition(found > 0, "a page without a text")
            let asked = last.since(end)
            result.askedUs.append((asked.userUs + asked.systemUs) / Double(turns))
            result.links = links / turns
            let (read, whole) = (middle.since(start), end.since(middle))
            result.readUs.append((read.userUs + read.systemUs) / Double(turns))
            result.wholeUs.append((whole.userUs + whole.systemUs) / Double(turns))
            if let peer, let file { result.peerUs.append(try run(peer, file.path)) }
        }
        return result
    }

    /// Builds the tree, extracts all text and runs three selectors. Returns the sum of the results' sizes.
    private static func ask(_ page: RawSpan, _ url: WebURL) -> Int {
        let document = HTMLDocument(page, url: url)
        return document.css("html").texts.reduce(0) { $0 + $1.utf8.count }
            + document.css("title::text").count + document.css("a::attr(href)").count
            + document.css("div > p").count
    }

    private func run(_ peer: CompiledPeer, _ path: String) throws -> Double {
        let run = try ChildProcess.run([peer.program, path, "\(turns)"])
        guard run.code == 0, let page = run.output.number(after: "\"page_ns\": ") else {
            throw BenchFailure("libxml2 exited with \(run.code): \(run.output)")
        }
        return page / 1000
    }
}

/// The page as a file for the peer. A generated page gets a temporary file, which `deinit` removes.
private final class PeerPage {
    let path: String
    private let isOwn: Bool

    init(_ page: ParsedPage) throws {
        isOwn = page.path == nil
        if let path = page.path {
            self.path = path
            return
        }
        var name = Array("\(CompiledPeer.temporary)/mocra-page-XXXXXX".utf8CString)
        let descriptor = unsafe mkstemp(&name)
        path = String(decoding: name.dropLast().map { UInt8(bitPattern: $0) }, as: UTF8.self)
        let written = descriptor < 0 ? -1 : unsafe write(descriptor, page.bytes, page.bytes.count)
        guard written == page.bytes.count, close(descriptor) == 0 else {
            throw BenchFailure("\(path) cannot be written: \(ChildProcess.errorText(errno))")
        }
    }

    deinit {
        if isOwn { unsafe unlink(path) }
    }
}

/// The figures of all rounds.
struct ParseResult {
    let page: ParsedPage
    let rounds: Int
    var links = 0
    var readUs: [Double] = []
    var wholeUs: [Double] = []
    /// The CPU time to build a tree, extract all text and run three selectors.
    var askedUs: [Double] = []
    var peerUs: [Double] = []

    init(page: ParsedPage, rounds: Int) {
        self.page = page
        self.rounds = rounds
    }

    private var ratio: RoundFigures? {
        peerUs.isEmpty ? nil : RoundFigures(zip(readUs, peerUs).map { $0 / $1 })
    }

    var text: String {
        var lines = [
            "\(page.name): \(page.bytes.count) bytes, \(links) links; \(rounds) rounds, median and range"
        ]
        var read = "read     \(RoundFigures(readUs).text(1)) µs"
        if let ratio { read += "; \(ratio.text(3)) of libxml2" }
        lines += [
            read, "whole    \(RoundFigures(wholeUs).text(1)) µs",
            "asked    \(RoundFigures(askedUs).text(1)) µs",
        ]
        if !peerUs.isEmpty { lines.append("libxml2  \(RoundFigures(peerUs).text(1)) µs") }
        return lines.joined(separator: "\n")
    }

    var series: Series {
        Series(
            page.name,
            [
                Measure("read_us", "Extract links", "µs", .lower, readUs),
                Measure("whole_us", "Extract and resolve links", "µs", .lower, wholeUs),
                Measure("asked_us", "Build a tree and select", "µs", .lower, askedUs),
                Measure("libxml2_us", "Extract links with libxml2", "µs", nil, peerUs),
            ])
    }

    var json: String {
        let peer: [String]? = ratio.map { [RoundFigures(peerUs).json("libxml2_us", 2), $0.json("ratio", 4)] }
        return jsonObject(
            page: page.name.debugDescription, bytes: page.bytes.count, links: links, rounds: rounds,
            RoundFigures(readUs).json("read_us", 2), RoundFigures(wholeUs).json("whole_us", 2),
            RoundFigures(askedUs).json("asked_us", 2), peer ?? [String]())
    }
}

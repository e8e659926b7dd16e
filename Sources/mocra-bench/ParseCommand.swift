// `mocra-bench parse`: benchmarks the extraction of a page's links and title.
import ArgumentParser

struct ParseCommand: Benchmark {
    static let configuration = CommandConfiguration(
        commandName: "parse",
        abstract: "Benchmark HTML parsing and link extraction.",
        discussion: """
            Prints microseconds of CPU time per page, as the median and range of the rounds. "read" \
            extracts links, "whole" also resolves them to URLs, and "asked" builds a tree, extracts all \
            text and runs three selectors. The default page has 32 KiB and 100 links. --against libxml2 \
            alternates with its SAX parser on the same page.

            Examples:
              mocra-bench parse
              mocra-bench parse /usr/share/doc/python3/html/library/functions.html --against libxml2
            """)

    @Argument(help: "HTML files, each measured separately.")
    var files: [String] = []
    @Option(help: "Bytes to parse per round.")
    var volume = 64 << 20
    @Option(help: "Number of rounds; the median is reported.")
    var rounds = 9
    @Option(help: "Parser to compare with: libxml2.")
    var against: String?
    @Option(help: "Directory that contains libxml_links.c (default: the installed copy).")
    var peerFolder: String?
    @Flag(help: "Print one JSON object per page.")
    var json = false
    @OptionGroup var saving: SaveOptions

    func validate() throws {
        guard (1...1000).contains(rounds) else {
            throw ValidationError("--rounds is \(rounds); expected 1 to 1000.")
        }
        guard (1...(1 << 40)).contains(volume) else {
            throw ValidationError("--volume is \(volume); expected 1 to \(1 << 40).")
        }
        if let against, against != "libxml2" {
            throw ValidationError("--against \"\(against)\" is not a known parser; use libxml2.")
        }
    }

    func measure() throws -> Measurements {
        let peer = try against.map { _ in try CompiledPeer(.libxml2, in: peerFolder) }
        let pages = try files.isEmpty ? [ParsedPage.sample] : files.map(ParsedPage.init(path:))
        var series: [Series] = []
        for page in pages {
            let result = try ParseBench(page: page, volume: volume).run(rounds: rounds, peer: peer)
            print(json ? result.json : result.text)
            series.append(result.series)
        }
        return Measurements(series: series)
    }
}

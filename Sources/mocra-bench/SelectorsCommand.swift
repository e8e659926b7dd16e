import ArgumentParser
internal import Glibc
internal import MocraEngine
internal import MocraFastPath

/// `mocra-bench selectors`: how the cost of extraction grows with the number of rows on a page.
struct SelectorsCommand: Benchmark {
    static let configuration = CommandConfiguration(
        commandName: "selectors",
        abstract: "Measure how extraction scales with the rows of a page.",
        discussion: """
            Runs a declared module on a list, and on one with ten times the rows. Prints the CPU time of \
            both, including parsing, and their ratio: 10 is linear and 100 is quadratic.

            Example: mocra-bench selectors --rows 3000 --ratio-max 25
            """)

    @Option(help: "Rows of the smaller page.")
    var rows = 3_000
    @Option(help: "Number of rounds; the fastest is reported.")
    var rounds = 3
    @Option(help: "Fail if any ratio is higher.")
    var ratioMax: Double?
    @OptionGroup var saving: SaveOptions

    private struct Case {
        var each: String?
        var selector: String
        var options = ""

        var label: String { (each == nil ? "" : "each row: ") + selector + options }

        var module: String {
            let language = selector.prefix { $0 != ":" }
            let source = "\(language) = '\(selector.dropFirst(language.count + 1))'"
            let step = each.map { "each = '\($0)'\nfields.f = { \(source)\(options) }" }
            return """
                [[modules]]
                name = 'm'
                start = 'http://a.test/'
                [[modules.nodes]]
                key = 'n'
                \(step ?? "fields.f = { \(source), type = 'list' }")
                """
        }
    }

    private static let data = "js:data >> json:$.rows[*]"
    private static let cases =
        [
            "xpath://tr/td/a/@href", "xpath://tr//a/@href", "xpath://td/..", "xpath://td | //a",
            "xpath://tr/following-sibling::tr", "xpath://tr/following-sibling::tr[td][1]",
            "xpath://tr[position() > 1]/td[last()]", "xpath://tr[td = //h1 or preceding::h1]",
            "xpath://td//text()",
            "css:tr:first-child ~ tr", "css:tr:nth-child(2n) td:nth-last-of-type(1)",
            "css:tr:has(~ tr:last-child)",
            "css:table:has(tr:last-child) td:has(a)", "js:data >> json:$.rows[?@.id < $.rows[-1].id].id",
        ].map { Case(selector: $0) }
        + [
            "css:td", "css:table:has(tr:last-child) td", "css:tr:first-child ~ tr td", "xpath://h1",
            "xpath:ancestor::table//th", "xpath:preceding-sibling::tr[th][1]",
            "xpath:following-sibling::tr/td",
            "xpath:count(preceding-sibling::tr)",
        ].map { Case(each: "css:tr", selector: $0) }
        + [
            Case(each: "css:tr", selector: "regex:Total (\\d+)", options: ", from = 'page'"),
            Case(each: data, selector: "json:$.id"),
            Case(each: data, selector: "js:data >> json:$..total", options: ", from = 'page'"),
        ]

    func validate() throws {
        guard (10...100_000).contains(rows), (1...100).contains(rounds) else {
            throw ValidationError("expected --rows from 10 to 100000 and --rounds from 1 to 100.")
        }
    }

    func measure() async throws -> Measurements {
        let (small, large) = (try Self.page(rows: rows), try Self.page(rows: 10 * rows))
        print("ms for \(rows) rows\tms for \(10 * rows) rows\tratio\tselector")
        let folder = try TemporaryFolder.make()
        defer { TemporaryFolder.remove(folder) }
        var highest = 0.0
        var series: [Series] = []
        for one in Self.cases {
            try TemporaryFolder.write(one.module, to: folder + "/m.toml")
            let tester = try ModuleTester(try DeclaredModule.read(path: folder + "/m.toml")[0])
            let smallMs = try await cpuMs(tester, small, one)
            let largeMs = try await cpuMs(tester, large, one)
            let short = RoundFigures(smallMs).low
            let long = RoundFigures(largeMs).low
            let measures = [
                Measure("small_ms", "CPU for the smaller page", "ms", .lower, smallMs),
                Measure("large_ms", "CPU for the larger page", "ms", .lower, largeMs),
            ]
            series.append(Series(one.label, measures))
            highest = max(highest, long / short)
            let figures = [short, long, long / short].map { "\(($0 * 10).rounded() / 10)" }
            print((figures + [one.label]).joined(separator: "\t"))
        }
        guard let ratioMax, highest > ratioMax else { return Measurements(series: series) }
        return Measurements(series: series, failures: ["a ratio is above \(ratioMax)"])
    }

    private func cpuMs(_ tester: ModuleTester, _ page: FixturePage, _ one: Case) async throws -> [Double] {
        var times: [Double] = []
        for _ in 0..<rounds {
            let start = clock()
            let output = try await tester.parse(page)
            times.append(Double(max(1, clock() - start)) / 1_000)
            guard !output.items.isEmpty else { throw BenchFailure("\(one.label) selected nothing") }
        }
        return times
    }

    private static func page(rows: Int) throws -> FixturePage {
        let table = (0..<rows).map { "<tr><td>\($0)<td>name \($0)<td><a href=/\($0)>more</a>" }.joined()
        let objects = (0..<rows).map { "{id: \($0)}" }.joined(separator: ",")
        return try FixturePage(
            "http://a.test/",
            html: "<h1>Teas</h1><table><tr><th>Id\(table)</table>Total \(rows)"
                + "<script>var data = {rows: [\(objects)], total: \(rows)};</script>")
    }
}

import ArgumentParser
internal import Glibc
internal import MocraEngine

struct RevisitCommand: Benchmark {
    static let configuration = CommandConfiguration(
        commandName: "revisit",
        abstract: "Simulate a year of --revisit beside a daily full recrawl.",
        discussion: """
            Pages change at random: 70 % never, 20 % monthly, 9 % daily and 1 % hourly. The real scheduler \
            chooses each visit, in virtual time. Freshness is the share of time in which a page's copy is \
            current, from day 60 on. Fails if it is below that of the daily recrawl, or needs more than 0.4 \
            times the fetches.

            Example: mocra-bench revisit --pages 100000
            """)

    @Option(help: "Number of pages.")
    var pages = 100_000
    @Option(help: ArgumentHelp("The range of intervals.", valueName: "min..max"))
    var revisit = "1h..30d"
    @OptionGroup var saving: SaveOptions

    private static let dayMs = 86_400_000.0
    private static let measured = 60 * dayMs..<365 * dayMs

    func validate() throws { try CrawlBenchOptions.require("pages", pages, in: 100...10_000_000) }

    func measure() throws -> Measurements {
        guard let range = ChangeTracking.revisit(revisit) else {
            throw BenchFailure("--revisit: accepted: \(ChangeTracking.revisitAccepted)", isWrongUse: true)
        }
        let machine = RevisitMachine(range)
        let daily = simulate { _, _, _ in Self.dayMs }
        var site = RevisitMachine.Site()
        let adaptive = simulate { state, sinceMs, hasChanged in
            if let sinceMs { machine.visited(&state, &site, sinceMs: sinceMs, hasChanged: hasChanged) }
            // Each page is a site of its own, so that nothing but its own visits helps it.
            if sinceMs == nil { site = RevisitMachine.Site() }
            return Double(machine.intervalMs(state, site))
        }
        let ratio = Double(adaptive.fetches) / Double(daily.fetches)
        for (name, result) in [("daily recrawl", daily), ("--revisit \(revisit)", adaptive)] {
            let percent = (result.freshness * 10_000).rounded() / 100
            print("\(name): freshness \(percent) %, \(result.fetches) fetches")
        }
        print("fetches: \((ratio * 1_000).rounded() / 1_000) times those of the daily recrawl")
        let series = [("daily recrawl", daily), ("revisit", adaptive)].map { name, result in
            let freshness = Measure("freshness", "Freshness", "%", .higher, [result.freshness * 100])
            return Series(
                name, [freshness, Measure("fetches", "Fetches", "", .lower, [Double(result.fetches)])])
        }
        let isBetter = adaptive.freshness >= daily.freshness && ratio <= 0.4
        let failure = "the scheduler is less fresh than the daily recrawl, or needs too many fetches"
        return Measurements(series: series, failures: isBetter ? [] : [failure])
    }

    /// Simulates a year of visits, each `waitMs` after the last. Pages are independent, so they run in turn.
    private func simulate(
        _ waitMs: (inout RevisitMachine.State, _ sinceMs: Int64?, _ hasChanged: Bool) -> Double
    ) -> (freshness: Double, fetches: Int) {
        srand48(1)
        var (freshMs, fetches) = (0.0, 0)
        for page in 0..<pages {
            let meanMs: Double =
                switch page % 100 {
                case ..<70: .infinity
                case ..<90: 30 * Self.dayMs
                case ..<99: Self.dayMs
                default: Self.dayMs / 24
                }
            var state = RevisitMachine.State()
            var now = drand48() * Self.dayMs
            var wait = waitMs(&state, nil, true)
            while now < Self.measured.upperBound {
                // A Poisson process has no memory, so the time to the next change can be drawn at each visit.
                let quietMs = meanMs.isFinite ? -log(1 - drand48()) * meanMs : wait
                let end = min(now + min(quietMs, wait), Self.measured.upperBound)
                freshMs += max(0, end - max(now, Self.measured.lowerBound))
                now += wait
                if Self.measured.contains(now) { fetches += 1 }
                wait = waitMs(&state, Int64(wait), quietMs < wait)
            }
        }
        return (freshMs / Double(pages) / (Self.measured.upperBound - Self.measured.lowerBound), fetches)
    }
}

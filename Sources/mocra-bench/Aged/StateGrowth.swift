/// What a growing state adds to a job, according to a saved result of `mocra-bench aged`.
struct StateGrowth {
    private typealias Point = (urls: Double, cpuUsPerPage: Double)

    /// At the largest size, like `urlsPerPage`.
    let diskBytesPerURL: Double
    private let urlsPerPage: Double
    /// At least two, in ascending order of size. The first is the new crawl.
    private let points: [Point]
    private let doubts: [String]

    init(path: String) throws {
        let result = try SavedResult.read(path)
        let rows = result.seriesBySize
        points = rows.compactMap { row in row.series.median(.cpuUsPerPage).map { (row.urls, $0) } }
        guard points.count > 1, let bytes = rows.last?.series.median(.diskBytesPerURL), bytes > 0,
            let found = rows.last?.series.median(.urlsPerPage), found > 0
        else {
            throw BenchFailure(
                "--aged \(path) has no costs for a grown state; write them with mocra-bench aged --save FILE",
                isWrongUse: true)
        }
        diskBytesPerURL = bytes
        urlsPerPage = found
        var doubts = result.caveats + result.failures.map { "It failed at \($0)." }
        if !result.machine.isLike(.current) {
            doubts.append("It is from another machine (\(result.machine.summary)).")
        }
        self.doubts = doubts.map { "Result \(result.label): \($0)" }
    }

    func urls(jobPages: Int) -> Double { (Double(jobPages) * urlsPerPage).rounded(.up) }

    /// How much more the job's average page costs than one of a new crawl. The cost is taken to be linear
    /// between two measured sizes, and constant beyond the largest.
    func addedCPUUsPerPage(jobPages: Int) -> Double {
        let end = urls(jobPages: jobPages)
        let beyond: Point = (.infinity, points[points.count - 1].cpuUsPerPage)
        var total = 0.0
        for (from, to) in zip(points, points.dropFirst() + [beyond]) where from.urls < min(to.urls, end) {
            let span = min(to.urls, end) - from.urls
            let slope = (to.cpuUsPerPage - from.cpuUsPerPage) / (to.urls - from.urls)
            total += span * (from.cpuUsPerPage + slope * span / 2 - points[0].cpuUsPerPage)
        }
        return max(0, total / end)
    }

    func caveats(jobPages: Int) -> [String] {
        let ratio = urls(jobPages: jobPages) / points[points.count - 1].urls
        guard ratio > 1 else { return doubts }
        return [
            "That state is \(Display.number(ratio)) times the largest measured one, so pages may cost more."
        ] + doubts
    }
}

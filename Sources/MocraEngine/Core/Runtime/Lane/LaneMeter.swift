import MocraFastPath

/// A metrics counter with its labels.
package enum Tally: Sendable, Hashable {
    /// The stage in which an attempt failed.
    package enum Stage: String, Sendable {
        case fetch, parse, generate
    }

    package enum RenderOutcome: String, Sendable, CaseIterable {
        case settled, unsettled, failed
    }

    /// A page's final response. The class is 1 to 5, or 0 for any other status.
    case answer(module: String, statusClass: Int, isHTTP2: Bool)
    case retry(module: String, Stage, ErrorKind?)
    case deadLetter(module: String, ErrorKind)
    /// A step's own code failed, whether or not it is retried.
    case moduleError(NodePlace, ErrorKind)
    /// A URL passed robots.txt, either by its rules or because they are ignored.
    case robotsPassed(isObeyed: Bool)
    /// A DNS lookup failed, for a page or a robots.txt.
    case lookupFailure
    /// An attempt to render a page has ended.
    case render(RenderOutcome)
}

/// One lane's metrics, which are not persisted. Per-page counters are arrays, and rarer ones a dictionary.
package struct LaneMeter {
    private struct Module {
        /// By status class, for HTTP/1 and then for HTTP/2.
        var answers: [12 of Int] = .init(repeating: 0)
        var begun = 0
        /// By step.
        var parses: [DurationHistogram]
    }

    /// If false, pages are not measured. Failures are still counted, because a node's health uses them.
    private let isOn: Bool
    private var modules: [Module]
    private var phases = PhaseTimes()
    private var tallies: [Tally: Int] = [:]

    init(_ context: RunContext) {
        isOn = context.telemetry.isMetered
        modules = context.modules.map { Module(parses: $0.nodes.map { _ in DurationHistogram() }) }
    }

    /// Counts a URL's first fetch.
    mutating func began(module: Int) {
        if isOn { modules[module].begun += 1 }
    }

    /// Counts a page's response.
    mutating func fetched(_ timing: DownloadTiming) {
        if isOn { phases.addResponse(timing) }
    }

    /// Counts what any request, or a lookup alone, has spent on its connection.
    mutating func connected(_ timing: DownloadTiming) {
        if isOn { phases.addConnection(timing) }
    }

    mutating func answered(_ response: borrowing Response, module: Int) {
        guard isOn else { return }
        modules[module].answers[StatusClasses.index(of: response.status) + (response.isHTTP2 ? 6 : 0)] += 1
    }

    /// The start time to pass to `parsed`; nil if metrics are off.
    func parseStart() -> LoopInstant? { isOn ? .now() : nil }

    mutating func parsed(module: Int, node: Int, since start: LoopInstant?) {
        guard let start else { return }
        let us = Int((LoopInstant.now().nanoseconds - start.nanoseconds) / 1_000)
        modules[module].parses[node].add(us: us)
    }

    package mutating func count(_ tally: Tally) { tallies[tally, default: 0] += 1 }

    func report(to progress: inout RunProgress, _ context: RunContext) {
        (progress.phases, progress.tallies) = (phases, tallies)
        for (index, counts) in modules.enumerated() {
            let module = context.modules[index]
            progress.tallies[.robotsPassed(isObeyed: context.politeness.obeysRobots(index)), default: 0] +=
                counts.begun
            for place in counts.answers.indices where counts.answers[place] > 0 {
                let tally = Tally.answer(module: module.name, statusClass: place % 6, isHTTP2: place >= 6)
                progress.tallies[tally] = counts.answers[place]
            }
            for (node, times) in zip(module.nodes, counts.parses) {
                progress.parses[NodePlace(module: module.name, node: node.key.name)] = times
            }
        }
    }
}

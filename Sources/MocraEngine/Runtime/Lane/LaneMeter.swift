// What a lane counts for metrics alone. None of it is kept: it begins anew with each engine.
// Must not know how metrics are named.

import MocraFastPath

/// Something that is counted, with what metrics tell it apart by.
package enum Tally: Sendable, Hashable {
    /// Where a try failed.
    package enum Stage: String, Sendable {
        case fetch, parse, generate
    }

    package enum RenderOutcome: String, Sendable, CaseIterable {
        case settled, unsettled, failed
    }

    /// A page was answered for good. The class is 1 to 5, or 0 for any other status.
    case answer(module: String, statusClass: Int, isHTTP2: Bool)
    case retry(module: String, Stage, ErrorKind?)
    case deadLetter(module: String, ErrorKind)
    /// A node's own code failed, whether or not it is tried again.
    case moduleError(NodePlace, ErrorKind)
    /// A URL passed robots.txt: by its rules, or since they do not count.
    case robotsPassed(isObeyed: Bool)
    /// A name could not be resolved, for a page or a robots.txt.
    case lookupFailure
    /// An attempt to render a page has ended.
    case render(RenderOutcome)
}

/// The tallies and times of one lane. What every page adds to is counted by index, the rest by name.
struct LaneMeter {
    private struct Module {
        /// By status class, for HTTP/1 and then for HTTP/2.
        var answers: [12 of Int] = .init(repeating: 0)
        var begun = 0
        /// By node.
        var parses: [DurationHistogram]
    }

    /// False: pages cost nothing; failures are still counted, since a node's health goes by them.
    private let isOn: Bool
    private var modules: [Module]
    private var phases = PhaseTimes()
    private var tallies: [Tally: Int] = [:]

    init(_ context: RunContext) {
        isOn = context.telemetry.isMetered
        modules = context.modules.map { Module(parses: $0.nodes.map { _ in DurationHistogram() }) }
    }

    /// The first fetch of a URL begins.
    mutating func began(module: Int) {
        if isOn { modules[module].begun += 1 }
    }

    mutating func fetched(_ timing: DownloadTiming) {
        if isOn { phases.add(timing) }
    }

    mutating func answered(_ response: borrowing Response, module: Int) {
        guard isOn else { return }
        modules[module].answers[StatusClasses.index(of: response.status) + (response.isHTTP2 ? 6 : 0)] += 1
    }

    /// What `parsed` counts from.
    func parseStart() -> LoopInstant? { isOn ? .now() : nil }

    mutating func parsed(module: Int, node: Int, since start: LoopInstant?) {
        guard let start else { return }
        let us = Int((LoopInstant.now().nanoseconds - start.nanoseconds) / 1_000)
        modules[module].parses[node].add(us: us)
    }

    mutating func count(_ tally: Tally) { tallies[tally, default: 0] += 1 }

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

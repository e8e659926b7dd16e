import MocraFastPath

/// Gives each response its `ResponseReading`, and turns a forward into a redirect before any other stage
/// judges it.
final class ReadingStage: Feature, ResponseStage {
    /// Reads a page again after rendering, and queues the target of a forward that keeps its page.
    final class Document: Feature, ResponseStage {
        private let context: FeatureContext

        init(_ context: FeatureContext) { self.context = context }

        func addStages(to pipeline: Pipeline) { pipeline.document.append(self) }

        func inspect(_ response: borrowing Response, _ attempt: Attempt) -> StageResult {
            if attempt.notes[flag: .isBodyReplaced] {
                // The browser has followed any forward.
                attempt.read(ResponseReading(response, []))
            } else if let forward = attempt.reading.forward, attempt.decision == .parse,
                context.modules[attempt.module].has(.writesRedirects)
            {
                attempt.next = context.redirects.follow(
                    attempt.page, status: 301, to: forward.target, &attempt.gaps)
            }
            return .next
        }
    }

    private let modules: [CompiledModule]
    private let rendersAll: Bool

    init(_ context: FeatureContext) {
        modules = context.modules
        rendersAll = context.plan.configuration.download.render != .never
    }

    func addStages(to pipeline: Pipeline) { pipeline.response.append(self) }

    func inspect(_ response: borrowing Response, _ attempt: Attempt) -> StageResult {
        let isPage: Bool = attempt.page.nodeIndex == 0
        let reading = ResponseReading(response, isPage ? modules[attempt.module].policies : [])
        guard !reading.isContent else { return .next }
        guard let forward = reading.forward else {
            attempt.read(reading)
            return .next
        }
        guard !forward.closesLoop else {
            attempt.gaps.add(.redirectLoop(forward.target.foldingSpelling))
            return .next
        }
        let isRedirect: Bool =
            forward.replacesPage(in: modules[attempt.module]) && !(forward.needsScripts && mayRender(attempt))
        // A link check reads a page beyond its scope only to see whether it exists.
        if isRedirect || attempt.isInScope { attempt.read(reading) }
        return isRedirect ? .wait : .next
    }

    func wait(with response: inout Response, _ attempt: Attempt) async -> Verdict? {
        _ = response.adopt(attempt.reading, in: modules[attempt.module])
        return nil
    }

    /// A browser also runs the page's other scripts, whose cookies the target may need.
    private func mayRender(_ attempt: Attempt) -> Bool {
        rendersAll || attempt.page.request.render != nil
            || modules[attempt.module].nodes[0].rendering?.mode ?? .never != .never
    }
}

extension Attempt {
    var reading: ResponseReading { notes[.responseReading] ?? .content }

    func read(_ reading: ResponseReading) { notes[.responseReading] = reading.isContent ? nil : reading }
}

package import MocraFastPath
import Synchronization

/// The module behind `mocra scrape`, `parse` and `shell`. It fetches one page, and keeps what `read` makes of
/// the response at the end of its redirects.
package struct OnePageModule<Value: Sendable>: Module {
    package enum Use: Sendable {
        /// As the scrape API reads a page: forwards are followed, and documents converted.
        case content
        /// As a step gets it, with that step's `render` key.
        case step(StepRendering?)
    }

    /// What became of the page. It has neither a value nor a failure if the run refused or withheld it.
    package struct Outcome: Sendable {
        package var value: Value?
        package var failure: (url: WebURL, cause: FetchFailure)?
        package var gaps: PageGaps = PageGaps()
    }

    fileprivate final class Shared: Sendable {
        let outcome: Mutex<Outcome> = Mutex(Outcome())
    }

    package static var name: String { "page" }

    package var headers: [HeaderField] = []
    package var cookies: [Cookie] = []
    package var followsCookies: Bool = false
    private let use: Use
    private let step: OnePageStep<Value>

    package init(
        _ request: Request, _ use: Use,
        read: @escaping @Sendable (borrowing Response, inout NodeOutput) -> Value
    ) {
        self.use = use
        step = OnePageStep(request: request, read: read, shared: Shared())
    }

    package var outcome: Outcome { step.shared.outcome.withLock { $0 } }

    package var options: ModuleOptions {
        var options = SiteParts.options(scope: .any, .scrape)
        if case .step = use {
            options.media = .read
            options.policies = []
        }
        if followsCookies { options.session = true }
        return options
    }

    package var workflow: Workflow {
        var node = ErasedNode(step)
        let keepGaps: @Sendable (PageGaps) -> String = { [shared = step.shared] gaps in
            shared.outcome.withLock { $0.gaps = gaps }
            return ""
        }
        switch use {
        case .content:
            node.rules = StepRules(readsPDFs: true, describeGaps: keepGaps)
        case .step(let rendering):
            node.rules = StepRules(describeGaps: keepGaps)
            node.rendering = rendering
        }
        return Workflow(nodes: [node])
    }
}

private struct OnePageStep<Value: Sendable>: Node {
    static var key: NodeKey { "page" }

    let request: Request
    let read: @Sendable (borrowing Response, inout NodeOutput) -> Value
    let shared: OnePageModule<Value>.Shared

    func generate(_ input: NoInput, _ context: GenerateContext) async throws -> [Request] {
        var request = request
        request.node = nil
        return [request]
    }

    func parse(_ response: borrowing Response, _ context: ParseContext) async throws -> NodeOutput {
        var output = NodeOutput()
        let value = read(response, &output)
        // Drops the gaps that were recorded for redirects. This page's own are recorded afterwards.
        shared.outcome.withLock { $0 = .init(value: value) }
        return output
    }

    func handleStatus(_ response: borrowing Response, _ context: ParseContext) async throws -> NodeOutput {
        if let failure = response.failure {
            return try await handleFailure(failure, of: response.request, context)
        }
        // A successful response gets here if its browser has gone on to another page.
        guard response.redirectTarget == nil, !response.isSuccess else { return NodeOutput() }
        return try await parse(response, context)
    }

    func handleFailure(_ failure: FetchFailure, of request: Request, _ context: ParseContext) async throws
        -> NodeOutput
    {
        shared.outcome.withLock { $0.failure = (request.url, failure) }
        return NodeOutput()
    }
}

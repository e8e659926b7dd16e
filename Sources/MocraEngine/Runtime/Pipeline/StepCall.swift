import MocraFastPath

/// The call of a step with one response, and the checks of its output.
///
/// Isolation: the lane, or a parser thread.
final class StepCall: Sendable {
    let module: Int
    let node: Int
    /// If false, the step's `handleStatus` is called.
    private let parses: Bool
    private let context: ParseContext
    private let modules: [CompiledModule]
    private let reviewer: OutputReviewer

    init(
        module: Int, node: Int, parses: Bool, _ context: ParseContext, _ modules: [CompiledModule],
        _ reviewer: OutputReviewer
    ) {
        (self.module, self.node, self.parses) = (module, node, parses)
        (self.context, self.modules, self.reviewer) = (context, modules, reviewer)
    }

    /// Whether the step needs the text of a PDF.
    var readsPDFs: Bool {
        parses && context.isInScope && modules[module].nodes[node].rules?.readsPDFs == true
    }

    func run(_ response: borrowing Response) async throws -> NodeOutput {
        let body = parses ? modules[module].nodes[node].parse : modules[module].nodes[node].handleStatus
        var output = try await body(response, context)
        try checkSelectors(response, &output)
        if response.request.has(.holdsSession), response.isSuccess {
            await reviewer.flow.startSteps(after: response, &output, module: module, node: node, context)
        }
        reviewer.review(&output, of: response, module: module, node: node)
        return output
    }

    @inline(never)
    private func checkSelectors(_ response: borrowing Response, _ output: inout NodeOutput) throws {
        for warning in response.extractionWarnings { output.warn(warning) }
        // An invalid or slow selector matched nothing, which must not pass for a page without matches.
        if let fault = response.extractionFault { throw fault }
        guard parses, !modules[module].listsPages,
            modules[module].nodes[node].type != ObjectIdentifier(DeclaredNode.self)
        else { return }
        context.saw(response.selectorResults, on: response.url)
    }
}

import MocraFastPath

/// The call of a step with one response, and the checks of its output.
///
/// Isolation: the lane, or a parser thread.
package final class StepCall: Sendable {
    package let module: Int
    package let node: Int
    /// If false, the step's `handleStatus` is called.
    package let parses: Bool
    package let context: ParseContext
    private let modules: [CompiledModule]
    private let stages: [any OutputStage]

    init(
        module: Int, node: Int, parses: Bool, _ context: ParseContext, _ modules: [CompiledModule],
        _ stages: [any OutputStage]
    ) {
        (self.module, self.node, self.parses) = (module, node, parses)
        self.context = context
        self.modules = modules
        self.stages = stages
    }

    func run(_ response: borrowing Response) async throws -> NodeOutput {
        let body = parses ? modules[module].nodes[node].parse : modules[module].nodes[node].handleStatus
        var output = try await body(response, context)
        try checkSelectors(response, &output)
        for stage in stages where stage.waits(for: response) {
            await stage.complete(&output, of: response, self)
        }
        for stage in stages { stage.review(&output, of: response, self) }
        return output
    }

    @inline(never)
    private func checkSelectors(_ response: borrowing Response, _ output: inout NodeOutput) throws {
        for warning in response.extractionWarnings { output.warn(warning) }
        // An invalid or slow selector matched nothing, which must not pass for a page without matches.
        if let fault = response.extractionFault { throw fault }
        guard parses, !modules[module].listsPages,
            !modules[module].nodes[node].traits.contains(.isDeclared)
        else { return }
        context.saw(response.selectorResults, on: response.url)
    }
}

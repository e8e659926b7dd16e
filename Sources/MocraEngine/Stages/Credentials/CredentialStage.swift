import MocraFastPath

/// Notices when a module sends credentials, and from then on marks the links that act.
final class CredentialStage: Feature, SendStage, OutputStage {
    private let context: FeatureContext

    init?(_ context: FeatureContext) {
        let credentials: RunCredentials = context.credentials
        guard credentials.areUsed || context.modules.indices.contains(where: credentials.mayAppear) else {
            return nil
        }
        self.context = context
    }

    func addStages(to pipeline: Pipeline) {
        pipeline.send.append(self)
        pipeline.output.append(self)
    }

    func send(_ request: inout FetchRequest, for attempt: Attempt?) {
        if let attempt { context.credentials.observe(request, of: attempt.page) }
    }

    func review(_ output: inout NodeOutput, of response: borrowing Response, _ call: StepCall) {
        context.actionLinks.mark(in: &output, of: response, module: call.module)
    }
}

extension FeatureContext {
    /// Follows the links of a page that its step does not get.
    func followLinks(of response: borrowing Response, _ attempt: Attempt) {
        attempt.output.followLinks(of: response)
        actionLinks.mark(in: &attempt.output, of: response, module: attempt.module)
        for warning in attempt.output.takeWarnings() { attempt.gaps.add(warning) }
    }
}

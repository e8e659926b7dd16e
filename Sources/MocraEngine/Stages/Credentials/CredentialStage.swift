import MocraFastPath

/// Notices when a module sends credentials.
final class CredentialStage: Feature, SendStage {
    private let context: FeatureContext
    private let actions: ActionStage

    init(_ context: FeatureContext) {
        self.context = context
        actions = ActionStage(context)
    }

    func addStages(to pipeline: Pipeline) {
        if context.mayHaveCredentials { pipeline.send.append(self) }
        actions.addStages(to: pipeline)
    }

    func send(_ request: inout FetchRequest, for attempt: Attempt?) {
        if let attempt { context.credentials.observe(request, of: attempt.page) }
    }
}

extension FeatureContext {
    var mayHaveCredentials: Bool {
        credentials.areUsed || modules.indices.contains(where: credentials.mayAppear)
    }
}

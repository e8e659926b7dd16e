import MocraFastPath

/// Notices when a module sends credentials.
final class CredentialStage: Feature, SendStage {
    private let context: FeatureContext

    init?(_ context: FeatureContext) {
        guard context.mayHaveCredentials else { return nil }
        self.context = context
    }

    func addStages(to pipeline: Pipeline) { pipeline.send.append(self) }

    func send(_ request: inout FetchRequest, for attempt: Attempt?) {
        if let attempt { context.credentials.observe(request, of: attempt.page) }
    }
}

extension FeatureContext {
    var mayHaveCredentials: Bool {
        credentials.areUsed || modules.indices.contains(where: credentials.mayAppear)
    }
}

import MocraFastPath

/// Signs modules in, and notices when a session has expired.
final class Logins: Feature, HeaderStage {
    let context: FeatureContext
    let keeper: LoginKeeper
    let watch: LoginWatch

    init?(_ context: FeatureContext) {
        watch = LoginWatch(context.modules, hasSession: context.sessions.hasSession, marks: context.marks)
        guard watch.mayWatch else { return nil }
        (self.context, keeper) = (context, LoginKeeper(moduleCount: context.modules.count))
    }

    func addStages(to pipeline: Pipeline) {
        let stage = LoginStage(self)
        pipeline.beforeFetch.append(stage)
        pipeline.headers.append(self)
        pipeline.response.append(stage)
        pipeline.decision.append(LoginStage.Decision(stage))
        pipeline.redirect.append(LoginStage.Redirect(stage))
        pipeline.verdict.append(stage)
    }

    func addHeaders(to headers: inout [HeaderField], of page: PendingRequest) {
        guard context.modules[page.moduleIndex].login != nil,
            context.seeds.isStartOrigin(page.request.url.origin, module: page.moduleIndex)
        else { return }
        let fields = keeper.headers(page.moduleIndex)
        let names = Set(fields.map { $0.name.lowercased() })
        headers.removeAll { names.contains($0.name.lowercased()) }
        headers += fields
    }

    func report(to progress: inout RunProgress) {
        // Without dead letters, the logged-out pages have been requeued, so the warning is obsolete. A list
        // keeps it, because its inputs get rows instead of dead letters.
        guard context.store != nil, progress.ledger.dead == 0,
            !context.modules.contains(where: { $0.has(.answersInputs) })
        else { return }
        progress.counters.warnings.remove(code: "login_required")
    }

    /// The module's own login, or the one that a step has submitted for the request's session.
    func login(for page: PendingRequest) -> (any Login)? {
        context.modules[page.moduleIndex].login
            ?? (page.request.session == nil ? keeper.adopted(page.moduleIndex) : nil)
    }

    /// A step has submitted a login, which is repeated when the session expires.
    func adopt(_ page: PendingRequest) {
        watch.signedIn(by: page)
        let module = context.modules[page.moduleIndex]
        // Shards agree only on logins that every one of them knows.
        guard module.login == nil, page.request.session == nil, module.sessionPool == nil,
            context.shard.calls == nil
        else { return }
        keeper.adopt(RepeatedLogin(formPage: page.parent, submission: page.request), page.moduleIndex)
    }
}

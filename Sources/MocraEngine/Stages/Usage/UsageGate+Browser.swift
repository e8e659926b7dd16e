import MocraFastPath

extension UsageGate {
    /// Sends a browser's request, and refuses content that is reserved, since it would become part of the
    /// page. Scripts and style sheets are not content.
    ///
    /// - Parameter isCode: Whether the page wants a script or a style sheet. It can ask that of any URL, so
    ///   the response's type must agree.
    func fetch(_ subrequest: Subrequest, isCode: Bool, _ services: StageServices) async throws(FetchError)
        -> OwnedAnswer
    {
        let (url, purposes) = (subrequest.request.url, purposes[subrequest.module])
        guard !purposes.isEmpty else { return try await services.fetch(subrequest) }
        var fetched: OwnedAnswer?
        if isCode {
            // An archive needs the files to judge code too, and leaves it out if they are unknown.
            if context.plan.recordsResponses { _ = try? await loadFiles(for: subrequest, services) }
            var answer = try await services.fetch(subrequest)
            if Redirects.statuses.contains(answer.status) {
                answer.body = []
                return answer
            }
            if Self.hasCodeType(answer) { return answer }
            fetched = answer
        }
        let usage = try await loadFiles(for: subrequest, services)
        if let reason = usage.robotsPreferences(for: url).reason(against: purposes) {
            throw Subrequest.refusal("it is \(reason)")
        }
        let answer = if let fetched { fetched } else { try await services.fetch(subrequest) }
        if Download(answer).mayHideReservation(against: purposes) {
            throw Subrequest.refusal(Self.partialPageMessage)
        }
        guard let reason = usage.preferences(for: url, Download(answer)).reason(against: purposes) else {
            return answer
        }
        throw Subrequest.refusal("it is \(reason)")
    }

    private func loadFiles(for subrequest: Subrequest, _ services: StageServices) async throws(FetchError)
        -> OriginUsage
    {
        var requester = UsageFiles.Requester(
            services: services, page: subrequest.page, module: subrequest.module)
        do throws(UsageFiles.Failure) {
            return try await files.load(for: subrequest.request.url, purposes[subrequest.module], &requester)
        } catch {
            if error.cause.kind == .cancelled { throw .cancellation }
            throw Subrequest.refusal("its usage preferences are unknown: \(error.cause.message)")
        }
    }

    private static func hasCodeType(_ answer: OwnedAnswer) -> Bool {
        guard let type = ContentType.field(in: answer.headers).flatMap(ContentType.parse) else {
            return false
        }
        return type.essence == "text/css"
            || ["javascript", "ecmascript"].contains(where: type.essence.hasSuffix)
    }
}

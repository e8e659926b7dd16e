import MocraFastPath

/// Fetches a GET search again, with the session to itself, if its next pages may depend on that session.
///
/// A declared step has no side effects, so its output decides and is then dropped. A step with code may have
/// stored or remembered its items. The response therefore decides before that step runs, and its output
/// always counts.
///
/// Isolation: the lane that owns it.
final class SearchIsolation: ResponseStage, VerdictStage {
    private let modules: [CompiledModule]
    /// How many searches with a session have gone to a step with code without running alone.
    private var sharedSearches: Int = 0
    /// One of them whose output showed, too late, that it should have run alone.
    private var missed: WebURL?
    private var isShared: PageNotes<Bool> = PageNotes<Bool>()

    init(_ modules: [CompiledModule]) { self.modules = modules }

    /// From now on, the host's searches run one at a time.
    static func repeatAlone(_ attempt: Attempt) -> Verdict {
        attempt.host.update { $0.session.keepsSearches = true }
        return .repeatAtOnce
    }

    func inspect(_ response: borrowing Response, _ attempt: Attempt) -> StageResult {
        guard attempt.entry.sessionUse == .search, !attempt.entry.holdsSession, attempt.url.query != nil,
            !modules[attempt.module].has(.ignoresLinks), !isDeclared(attempt),
            Self.hasSession(response, attempt)
        else { return .next }
        if Self.mayBeHeld(response) { return .end(Self.repeatAlone(attempt)) }
        if attempt.entry.payload.request.session == nil {
            sharedSearches += 1
            isShared[attempt.id] = true
        }
        return .next
    }

    func review(_ verdict: Verdict, _ attempt: Attempt) -> Verdict {
        guard case .commit = verdict else { return verdict }
        if attempt.output.notes[flag: .continuesSharedSearch] {
            if isDeclared(attempt) { return Self.repeatAlone(attempt) }
            attempt.host.update { $0.session.keepsSearches = true }
            if isShared[attempt.id] == true { missed = attempt.url }
        }
        if let url = missed, sharedSearches > 1 {
            attempt.gaps.add(.sharedSearch(url))
            missed = nil
        }
        return verdict
    }

    private func isDeclared(_ attempt: Attempt) -> Bool {
        modules[attempt.module].nodes[attempt.page.nodeIndex].type == ObjectIdentifier(DeclaredNode.self)
    }

    /// Whether the server can tell that two requests come from the same visitor.
    private static func hasSession(_ response: borrowing Response, _ attempt: Attempt) -> Bool {
        if response.header("set-cookie") != nil { return true }
        return attempt.sent?.headers.contains { $0.isCookie || $0.name.lowercased() == "authorization" }
            == true
    }

    /// The links to further pages show whether those name the search. Without any, the step may build them.
    private static func mayBeHeld(_ response: borrowing Response) -> Bool {
        let url = response.url
        let pages = response.links().map(\.url).filter {
            $0.requestTarget != url.requestTarget && ListURL.mayContinue(url, with: $0, isOnAnyPath: false)
        }
        if pages.isEmpty { return ListURL.opensSearch(url) }
        return pages.contains { ListURL.dropsTerm(of: url, in: $0) }
    }
}

extension Note<Bool> {
    /// Whether an output continues a search that the session seems to hold, and that did not run alone. A
    /// concurrent search may have replaced it.
    static let continuesSharedSearch: Note = Note(staysWithDispatches: true)
}

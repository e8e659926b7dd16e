import MocraFastPath
import Synchronization

/// Learns where a site sends visitors whose session has expired.
///
/// Only a page that has shown a login form counts as the login page. A URL that merely looks like one may
/// renew the session and redirect back.
///
/// Isolation: any thread.
final class LoginWatch: Sendable {
    /// What a temporary redirect of a logged-in page leads to.
    enum Target: Sendable, Equatable {
        case login
        /// Perhaps the login page. It must be fetched for this redirect, even if it was seen before.
        case suspect
        /// Another page has just been sent there too, and nothing is known about it yet.
        case shared
        /// No other page has been sent there.
        case new
        case ordinary
    }

    private struct State {
        /// By origin and path.
        var logins: Set<String> = []
        /// Pages that had a login form when it was expected.
        var forms: Set<String> = []
        var passwordNames: Set<String> = []
        /// By module.
        var firstSeeds: [Int: WebURL] = [:]
        /// Recent redirect targets: the first page that was sent there, or nil for an ordinary target.
        var targets: [URLFingerprint: URLFingerprint?] = [:]
        /// Targets at which `LoginLookahead` has found no form.
        var vainTargets: Set<String> = []
    }

    /// The size limit of each collection in `State`.
    private static let entriesMax: Int = 1_024
    /// After this many lookaheads in vain, only suspects get one.
    private static let guessesMax: Int = 3

    /// By module: whether all its pages can have a session.
    private let isWatched: [Bool]
    private let modules: [CompiledModule]
    private let marks: RunMarks
    private let state: Mutex<State> = Mutex(State())

    init(_ modules: [CompiledModule], hasSession: [Bool], marks: RunMarks) {
        (self.modules, self.marks) = (modules, marks)
        isWatched = zip(modules, hasSession).map { module, hasSession in
            // An input of a list ends with its row. See `SuppliedSessionStage`.
            !module.has(.answersInputs) && Self.beginsSignedIn(module) || hasSession && !module.listsPages
        }
    }

    // MARK: Sessions

    /// Whether `watches` can be true for any page.
    var mayWatch: Bool { isWatched.contains(true) || modules.contains { !$0.listsPages } }

    /// Whether the page can have a session.
    func watches(_ page: PendingRequest) -> Bool {
        isWatched[page.moduleIndex]
            || Self.bringsSession(page.request) && !modules[page.moduleIndex].listsPages
    }

    /// Whether the page should have been served to a member.
    func expectsLogin(_ page: PendingRequest) -> Bool {
        let module = modules[page.moduleIndex]
        let source = page.redirectChain.first ?? page.request.url
        guard !page.request.has(.login), !LoginForm.isLoginURL(source), !LoginForm.isLogoutURL(source) else {
            return false
        }
        if module.login != nil || module.listsPages { return true }
        let hasSession = Self.beginsSignedIn(module) || Self.bringsSession(page.request)
        guard page.isStart else { return hasSession || marks.contains(mark(of: page)) }
        // A scraper's first seed may lead to the form that it is about to submit. Further ones would be lost
        // there as duplicates.
        return hasSession && !isFirstSeed(source, of: page.moduleIndex)
    }

    private func isFirstSeed(_ url: WebURL, of module: Int) -> Bool {
        state.withLock { state in
            if state.firstSeeds[module] == nil { state.firstSeeds[module] = url }
            return state.firstSeeds[module] == url
        }
    }

    func isLogin(_ request: Request) -> Bool {
        !request.isSafe && LoginForm.hasPassword(request, known: state.withLock { $0.passwordNames })
    }

    /// One of the module's steps has submitted a login.
    func signedIn(by page: PendingRequest) { marks.insert(mark(of: page)) }

    // MARK: Pages

    /// - Parameter isLogin: Whether every redirect to the page means that the session has expired.
    func sawForm(at url: WebURL, passwordName: String?, isLogin: Bool) {
        state.withLock { state in
            guard state.forms.count < Self.entriesMax else { return }
            state.forms.insert(Self.key(url))
            if isLogin { state.logins.insert(Self.key(url)) }
            if let passwordName, state.passwordNames.count < Self.entriesMax {
                state.passwordNames.insert(passwordName)
            }
        }
    }

    /// Records a login form that no redirect has led to.
    func sawExpectedForm(_ passwordField: HTMLNode, at url: WebURL) {
        sawForm(at: url, passwordName: passwordField["name"], isLogin: LoginForm.isLoginURL(url))
    }

    /// A redirect's target has turned out not to be a login page.
    func sawOrdinary(_ url: WebURL) {
        state.withLock { state in
            if state.targets[url.fingerprint] != nil { state.targets[url.fingerprint] = .some(nil) }
        }
    }

    func classify(_ target: WebURL, from source: WebURL) -> Target {
        let isNamed = LoginForm.isLoginURL(target)
        return state.withLock { state in
            let key = Self.key(target)
            if state.logins.contains(key) { return .login }
            if isNamed || state.forms.contains(key) { return .suspect }
            switch state.targets[target.fingerprint] {
            case .some(nil): return .ordinary
            case .some(let first?): return first == source.fingerprint ? .new : .shared
            case nil:
                if state.targets.count >= Self.entriesMax { state.targets.removeAll() }
                state.targets[target.fingerprint] = source.fingerprint
                return .new
            }
        }
    }

    func mayLookAhead(to target: WebURL, isSuspect: Bool) -> Bool {
        state.withLock { state in
            state.vainTargets.count < (isSuspect ? Self.entriesMax : Self.guessesMax)
                && !state.vainTargets.contains(Self.key(target))
        }
    }

    func lookedInVain(at target: WebURL) { state.withLock { _ = $0.vainTargets.insert(Self.key(target)) } }

    /// Whether a page is back from the login form, and sets out on the same way again. A probe that comes
    /// back by a redirect has had its session renewed instead.
    static func repeatsWayToLogin(_ page: PendingRequest, to target: WebURL) -> Bool {
        !page.request.has(.loginProbe) && page.request.dontFilter
            && page.redirectChain.dropFirst().contains { key($0) == key(target) }
    }

    private func mark(of page: PendingRequest) -> String {
        "login/\(modules[page.moduleIndex].name)/\(page.request.session ?? "")"
    }

    static func beginsSignedIn(_ module: CompiledModule) -> Bool {
        module.login != nil || !module.cookies.isEmpty || module.headers.contains(where: isSession)
    }

    /// Whether a request has a session header. A probe counts too, since it loses the header at another
    /// origin.
    private static func bringsSession(_ request: Request) -> Bool {
        !request.isPlain && (request.headers.contains(where: isSession) || request.has(.loginProbe))
    }

    /// Whether a header carries a session. Basic authentication does not, because a password does not expire.
    private static func isSession(_ field: HeaderField) -> Bool {
        field.isCookie
            || field.name.lowercased() == "authorization" && !field.value.lowercased().hasPrefix("basic ")
    }

    /// Identifies a page by origin and path. For a script such as `index.php`, which may serve both the login
    /// form and other pages, it includes the query parameters that contain no path.
    private static func key(_ url: WebURL) -> String {
        let actions = url.queryParameters.filter { !$0.value.contains("/") && !$0.value.contains("%2") }
        let isScript = url.path.contains(".") || url.path == "/"
        let query = isScript ? actions.map { "\($0.name)=\($0.value)" }.joined(separator: "&") : ""
        return "\(url.origin)\(url.path)?\(query)"
    }
}

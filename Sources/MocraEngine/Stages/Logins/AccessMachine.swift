/// Decides what becomes of a page that the site has refused although its module was signed in.
struct AccessMachine: Sendable {
    /// The login under which a page is fetched.
    struct Turn: Sendable {
        var number: Int
        /// Whether it was made for this page.
        var isOwn: Bool
    }

    enum Action: Sendable, Equatable {
        /// Fetch it again. It is first of its host, so that it is usually the page that signs in.
        case retry
        /// Its error status is final: no login opens it.
        case forbidden
        /// It has an error status, and no login has shown whether it is forbidden.
        case undecided
        case loginRequired
        /// The module's own check still calls for a login.
        case stillLoggedOut
    }

    private static let refusalsMax: Int = 3

    var isOwnLogin: Bool
    /// Whether other pages have been served under that login, and so may have used it up.
    var wasLoginUsed: Bool
    /// How often the page has been refused before.
    var refusals: Int
    /// Whether it was sent to the login form.
    var isLoggedOut: Bool
    var hasErrorStatus: Bool
    /// False for a page of a search, which a new session no longer has.
    var isRepeatable: Bool

    /// Whether another login cannot help.
    var isLastAttempt: Bool { refusals >= Self.refusalsMax || isOwnLogin && !(isLoggedOut && wasLoginUsed) }

    /// - Parameter isRenewed: Whether the page can have a newer login.
    func action(isRenewed: Bool) -> Action {
        if isRenewed { return isRepeatable ? .retry : .loginRequired }
        if hasErrorStatus { return isOwnLogin ? .forbidden : .undecided }
        return isLoggedOut ? .loginRequired : .stillLoggedOut
    }
}

public import MocraFastPath

/// Signs a module in before its first page, and again when a response shows that the session has expired.
///
/// ```swift
/// struct Token: Login {
///     func signIn(_ client: LoginClient) async throws -> [HeaderField] {
///         let answer = try await client.fetch("https://api.example/token")
///         return [HeaderField("Authorization", "Bearer \(answer.text())")]
///     }
/// }
/// ```
/// Pages wait meanwhile. If the login keeps failing, the run ends and its URLs stay queued.
public protocol Login: Sendable {
    /// Whether a response shows that the session is not signed in. By default, status 401.
    func isNeeded(after response: borrowing Response) -> Bool

    /// Signs in. Cookies that the responses set are the session's.
    ///
    /// - Returns: Header fields for the module's later requests, such as a token. They are sent only to the
    ///   origins of its seeds and to `ModuleOptions.trustedOrigins`.
    func signIn(_ client: LoginClient) async throws -> [HeaderField]
}

extension Login {
    public func isNeeded(after response: borrowing Response) -> Bool { response.status == 401 }
}

/// Sends the requests of a `Login` with the session's cookies. They bypass robots.txt and politeness delays,
/// and never become dead letters.
public struct LoginClient: Sendable {
    package let moduleCache: ModuleCache
    let answer: @Sendable (Request) async throws -> Response

    package init(moduleCache: ModuleCache, answer: @escaping @Sendable (Request) async throws -> Response) {
        self.moduleCache = moduleCache
        self.answer = answer
    }

    /// State shared with other runs, and in a cluster with other nodes.
    public var cache: SharedCache { moduleCache.shared }

    /// Fetches a request and follows its redirects.
    ///
    /// Errors: `FetchError`.
    public func fetch(_ request: Request) async throws -> Response { try await answer(request) }
}

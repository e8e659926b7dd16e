import Synchronization

/// Assigns the sessions of a module's pool to pages, for all lanes; the driver of `SessionPoolMachine`.
///
/// Isolation: any thread.
final class SessionPoolKeeper: Sendable {
    private let machine: Mutex<SessionPoolMachine>
    private let refusals: Set<Int>
    /// Marks pool sessions. An author is unlikely to start a session's name with it.
    private static let prefix = "#"

    /// - Parameter names: The module's sessions from an earlier process.
    init(_ options: SessionPool, knows names: Set<String> = []) {
        machine = Mutex(SessionPoolMachine(options, known: names.compactMap(Self.number(of:))))
        refusals = options.refusals
    }

    /// By module; nil for one without a pool.
    static func all(of modules: [CompiledModule], _ sessions: SessionCookies?) -> [SessionPoolKeeper?] {
        modules.enumerated().map { index, module in
            module.sessionPool.map { SessionPoolKeeper($0, knows: sessions?.names(module: index) ?? []) }
        }
    }

    /// A pool session for a page, preferably `name`. Nil if `name` is an author's own session, which the page
    /// keeps.
    func take(for name: String?) -> String? {
        let wanted = name.flatMap(Self.number(of:))
        if name != nil, wanted == nil { return nil }
        return Self.prefix + "\(machine.withLock { $0.take(wants: wanted) })"
    }

    /// Returns a session after its fetch; `status` is nil without a response. The result says whether the
    /// site refused the session, and whether it is retired. It is nil for an author's own session.
    func ended(_ name: String, status: Int?) -> (isRefused: Bool, isOver: Bool)? {
        guard let number = Self.number(of: name) else { return nil }
        let isRefused = status.map(refusals.contains) ?? false
        // A redirect does not count as a page, because its target needs the cookies that it has set.
        let isPage = status.map { !(300..<400).contains($0) } ?? false
        let isOver = machine.withLock { $0.ended(number, isPage: isPage, isRefused: isRefused) }
        return (isRefused, isOver)
    }

    private static func number(of name: String) -> Int? {
        name.hasPrefix(prefix) ? Int(name.dropFirst(prefix.count)) : nil
    }
}

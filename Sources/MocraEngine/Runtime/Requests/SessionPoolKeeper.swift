// A module's pool of sessions, for all lanes of a run. Which session is next is SessionPoolMachine's matter.

import Synchronization

/// Names the sessions of a pool.
///
/// Isolation: any thread.
final class SessionPoolKeeper: Sendable {
    private let machine: Mutex<SessionPoolMachine>
    private let refusals: Set<Int>
    /// What no author names a session by chance.
    private static let prefix = "#"

    /// - Parameter names: Sessions of the module that an earlier process left.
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

    /// The session for a page that was to have `name`; nil: one of the author's own, which stays.
    func take(for name: String?) -> String? {
        let wanted = name.flatMap(Self.number(of:))
        if name != nil, wanted == nil { return nil }
        return Self.prefix + "\(machine.withLock { $0.take(wants: wanted) })"
    }

    /// The fetch that `name` was taken for is over, without an answer where `status` is nil. Nil for a
    /// session of the author's own.
    func ended(_ name: String, status: Int?) -> (isRefused: Bool, isOver: Bool)? {
        guard let number = Self.number(of: name) else { return nil }
        let isRefused = status.map(refusals.contains) ?? false
        // A redirect is on the way to a page, which expects the cookies that it has set.
        let isPage = status.map { !(300..<400).contains($0) } ?? false
        let isOver = machine.withLock { $0.ended(number, isPage: isPage, isRefused: isRefused) }
        return (isRefused, isOver)
    }

    private static func number(of name: String) -> Int? {
        name.hasPrefix(prefix) ? Int(name.dropFirst(prefix.count)) : nil
    }
}

package import MocraFastPath

/// Lets one shard of a run sign in for a module at a time, and gives its login to the others.
package struct LoginGrantMachine {
    /// The result of one sign-in.
    package struct Session: Codable, Sendable, Equatable {
        package struct Field: Codable, Sendable, Equatable {
            package var name: String
            package var value: String

            package init(name: String, value: String) {
                self.name = name
                self.value = value
            }
        }

        /// Differs between sign-ins.
        package var id: UInt64
        package var headers: [Field]

        package init(id: UInt64, headers: [Field]) {
            self.id = id
            self.headers = headers
        }
    }

    package enum Decision: Codable, Sendable, Equatable {
        /// The shard signs in, and then calls `signedIn`.
        case signIn
        /// Another shard is signing in.
        case wait
        case use(Session)
    }

    /// At this rate, shards get the current session even if it was refused, because sites lock accounts that
    /// sign in too often.
    package static let loginsPerMinuteMax: Int = 10

    private let grantMs: Int
    private var current: Session?
    private var grant: (shard: Int, until: LoopInstant)?
    private var recentLogins: [LoopInstant] = []

    /// - Parameter grantMs: How long others wait for a shard that neither finishes nor asks again.
    package init(grantMs: Int) { self.grantMs = grantMs }

    /// Decides whether a shard that needs a login signs in, waits or uses the current session. A shard that
    /// already holds the grant, as after an engine restart, gets it again.
    ///
    /// - Parameter expired: The session that the site has refused.
    package mutating func requested(by shard: Int, expired: UInt64?, at now: LoopInstant) -> Decision {
        if let grant, grant.shard != shard, now < grant.until { return .wait }
        recentLogins.removeAll { $0.milliseconds(to: now) >= 60_000 }
        if grant == nil, let current, current.id != expired || recentLogins.count >= Self.loginsPerMinuteMax {
            return .use(current)
        }
        grant = (shard, now.advanced(byMs: grantMs))
        return .signIn
    }

    /// Records a finished sign-in and releases the grant. Repeating it with the same session does nothing.
    package mutating func signedIn(_ session: Session, at now: LoopInstant) {
        guard session != current else { return }
        (current, grant) = (session, nil)
        recentLogins.append(now)
    }
}

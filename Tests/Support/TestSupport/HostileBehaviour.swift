// A hostile or broken server's script, and the expected result of a fetch from it. Errors are named by kind
// and code, as in mocra_error.h, so any client can use them.

/// One behaviour of an origin, and its outcome.
public struct HostileBehaviour: Sendable, CustomStringConvertible {
    /// The expected result of a fetch.
    public enum Outcome: Sendable, Equatable {
        /// An error of this kind. The code is omitted if it depends on the system.
        case error(kind: String, code: String?)
        /// An error of one of these kinds, because the origin's action races with the connect.
        case errorOfKinds([String])
        /// Status 200 with this body; whether the connection is used again.
        case body(String, reused: Bool)
        /// Another status with an empty body; whether the connection is used again.
        case empty(Int, reused: Bool)
        /// A body truncated at ``HostileBehaviour/bodyBytesMax``.
        case cut
        /// This body or an error of this kind, because an early response races with the request.
        case bodyOrError(String, kind: String)
    }

    /// The body size limit that clients must set for these behaviours.
    public static let bodyBytesMax = 10 << 20

    /// What the origin does, in words.
    public var name: String
    /// The request's method.
    public var method = "GET"
    /// The size of the request's body.
    public var requestBytes = 0
    /// Whether the client uses HTTPS.
    public var isSecure = false
    /// The script to run on a new connection, before any request is read.
    public var start: Script?
    /// The response's script.
    public var answer: Script
    /// The expected result of a fetch.
    public var outcome: Outcome
    /// The expected result for a streamed body, if it differs.
    public var outcomeInPieces: Outcome?
    /// Whether only a timeout ends the fetch. If so, the client should use short timeouts.
    public var isTimed = false
    /// The total timeout, if that is what ends the fetch.
    public var totalMs: Int?

    /// Whether the next fetch from this origin may receive unsolicited bytes.
    public var poisonsNext = false

    /// The name.
    public var description: String { name }

    /// Starts an origin with this behaviour.
    public func origin(address: String = "127.0.0.1") throws -> ScriptedOrigin {
        try ScriptedOrigin(address: address, onConnect: { _ in start }, answer: { _ in answer })
    }

    /// Responses that cause an error.
    static func fails(_ name: String, _ kind: String, _ code: String?, _ answer: Script) -> HostileBehaviour {
        HostileBehaviour(name: name, answer: answer, outcome: .error(kind: kind, code: code))
    }

    /// Responses that never end.
    static func stalls(_ name: String, _ kind: String, _ code: String, _ answer: Script) -> HostileBehaviour {
        HostileBehaviour(
            name: name, answer: answer + [.hold], outcome: .error(kind: kind, code: code), isTimed: true)
    }

    /// Raw response text and its expected error. The connection stays open.
    static func refused(_ name: String, _ code: String, _ text: String) -> HostileBehaviour {
        .fails(name, "protocol", code, [.text(text), .hold])
    }

    /// Responses that are accepted.
    static func taken(_ name: String, _ body: String, reused: Bool, _ answer: Script) -> HostileBehaviour {
        HostileBehaviour(name: name, answer: answer, outcome: .body(body, reused: reused))
    }

    /// Servers that fail before there is a secure connection.
    static func secure(
        _ name: String, _ kind: String, _ code: String?, isTimed: Bool = false, _ start: Script
    )
        -> HostileBehaviour
    {
        HostileBehaviour(
            name: name, isSecure: true, start: start, answer: [.close],
            outcome: .error(kind: kind, code: code),
            isTimed: isTimed)
    }
}

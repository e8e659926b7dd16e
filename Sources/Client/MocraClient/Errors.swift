/// A response whose status is not 2xx, thrown by `requireSuccess()`.
public struct FetchStatusError: Error, Sendable, CustomStringConvertible {
    /// The URL that responded, without credentials.
    public let url: WebURL
    /// The status code.
    public let status: Int
    /// The response's headers.
    public let headers: [HeaderField]
    /// The response's body, which often explains the status. It is empty for a stream.
    public let body: [UInt8]

    /// Whether the status is one that the default policy retries.
    public var isRetryable: Bool { FetchClient.RetryPolicy.idempotent.statuses.contains(status) }

    /// The URL without its query, and the status. It omits the body, which may hold private data.
    public var description: String { "\(url.shown) responded with status \(status)" }
}

extension FetchError {
    package static func invalid(_ message: String) -> FetchError {
        FetchError(kind: .config, code: "ARGUMENT", message: message, isRetryable: false)
    }

    static func final(_ kind: FetchErrorKind, _ code: String, _ message: String) -> FetchError {
        FetchError(kind: kind, code: code, message: message, isRetryable: false)
    }

    static var cancelled: FetchError { .final(.cancelled, "CANCELLED", "the fetch was cancelled") }

    static var closed: FetchError { .final(.internal, "CLOSED", "the client was shut down") }

    /// A middleware's own error, with its advice on retrying.
    static func middleware(_ cause: any Error) -> FetchError {
        var error: FetchError = .final(.internal, "MIDDLEWARE", "a middleware failed: \(cause)")
        error.isRetryable =
            (cause as? FetchError)?.isRetryable ?? (cause as? FetchStatusError)?.isRetryable ?? false
        error.underlying = cause
        return error
    }

    static func tooLarge(_ bytesMax: Int) -> FetchError {
        .final(.tooLarge, "TOO_LARGE", "the body is larger than the limit of \(bytesMax) bytes")
    }

    /// Whether no connection was made, so that nothing of the request can have been sent.
    var precedesRequest: Bool {
        kind == .dns || kind == .connect || kind == .timeoutConnect || code == "PROXY_CONNECT"
    }

    /// This error with the request's method and URL before its message.
    func describing(_ method: String, _ url: WebURL) -> FetchError {
        var error = self
        // An invalid method may hold a line break.
        let isPlain = method.utf8.allSatisfy { 0x21...0x7E ~= $0 }
        error.message = "\(isPlain ? method : method.debugDescription) \(url.shown): \(message)"
        return error
    }
}

extension WebURL {
    /// The URL for messages. It omits the credentials and the query, which may be secret.
    package var shown: String { origin + path }
}

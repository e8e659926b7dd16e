// The codes and messages of the fetcher's errors come from the table in mocra_error.h.
internal import CMocraIO

extension FetchError {
    /// Creates an error from a negative code of mocra_error.h, appending `detail` to its message.
    init(code: Int32, detail: String = "") {
        let text = unsafe String(cString: mocra_error_text(code))
        self.init(
            kind: FetchErrorKind(rawValue: unsafe String(cString: mocra_error_kind(code))) ?? .internal,
            code: unsafe String(cString: mocra_error_name(code)),
            message: detail.isEmpty ? text : "\(text): \(detail)",
            isRetryable: mocra_error_retryable(code))
    }

    /// The error with which a fetch has ended.
    init(code: Int32, of response: UnsafePointer<mocra_response>?) {
        let ended = unsafe response?.pointee ?? mocra_response()
        let detail = unsafe withUnsafePointer(to: ended.reason) { reason in
            unsafe String(cString: UnsafeRawPointer(reason).assumingMemoryBound(to: CChar.self))
        }
        self.init(code: code, detail: detail)
        isOverloaded = unsafe ended.is_overloaded
        isProxyUnreachable = unsafe ended.is_proxy_unreachable
    }
}

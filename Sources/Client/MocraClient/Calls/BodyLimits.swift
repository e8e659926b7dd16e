/// Decides whether a response that has ended is complete.
struct BodyLimits: Sendable {
    let method: String
    let url: WebURL
    /// Nil for a stream without a limit.
    let bytesMax: Int?
    let hasUpload: Bool

    func check(_ ending: TransferEnding, status: Int, bodyBytes: Int) throws(FetchError) {
        if ending.isTruncated {
            if let bytesMax, bodyBytes >= bytesMax { throw .tooLarge(bytesMax) }
            throw FetchError(
                kind: .reset, code: "BODY_UNCONFIRMED",
                message: "the body may be incomplete: neither TLS nor its content coding confirmed its end",
                isRetryable: true)
        }
        // Any other status already says that the request did not succeed.
        if ending.isEarly, hasUpload, 200...299 ~= status {
            throw .final(
                .protocol, "UPLOAD_UNFINISHED",
                "the server responded with status \(status), but the request's body was not sent in full")
        }
    }
}

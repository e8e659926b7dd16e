internal import MocraConfiguration
internal import MocraFastPath

/// Why a request to an AWS service failed. The message contains no secret.
struct AWSError: Error, Sendable {
    var message: String
    /// Whether the same request may succeed later.
    var isTransient = false
    /// Whether that is only because credentials which have worked may be in rotation.
    var awaitsCredentials: Bool = false
    /// Whether the request was given up because its run was interrupted.
    var isAbandoned: Bool = false
    /// Whether nothing is known about the cause, so that a bucket which has accepted writes may recover.
    var isUnknown: Bool = false
    /// Whether the client was closed.
    var isClosed: Bool = false
    /// The service's error code, such as `NoSuchBucket`. Empty without one.
    var code = ""
    /// 0 without a response.
    var status = 0

    /// The codes that AWS's SDKs retry, and those of a full bucket or a concurrent write.
    private static let transientCodes: Set<String> = [
        "RequestTimeout", "SlowDown", "Throttling", "InternalError", "OperationAborted", "IncompleteBody",
        "ConditionalRequestConflict", "IDPCommunicationError", "QuotaExceeded",
        "XMinioAdminBucketQuotaExceeded", "BadDigest", "RequestTimeoutException", "PriorRequestNotComplete",
        "ThrottlingException", "ThrottledException", "RequestThrottled", "RequestThrottledException",
        "TooManyRequestsException", "RequestLimitExceeded", "BandwidthLimitExceeded",
        "LimitExceededException", "ProvisionedThroughputExceededException", "TransactionInProgressException",
        "EC2ThrottledException", "ServiceUnavailable", "KMS.ThrottlingException",
    ]

    /// The codes that blame the credentials, the bucket or the request itself, which no wait changes.
    private static let permanentCodes: Set<String> = [
        "AccessDenied", "AccountProblem", "AllAccessDisabled", "AuthorizationHeaderMalformed",
        "EntityTooLarge", "EntityTooSmall", "InvalidArgument", "InvalidPart", "InvalidRequest",
        "KeyTooLongError", "MetadataTooLarge", "NoSuchBucket", "NoSuchUpload", "PermanentRedirect",
        "RequestTimeTooSkewed", "XMinioInvalidObjectName", "XMinioObjectExistsAsDirectory",
    ]

    static var closed: AWSError {
        var error = AWSError("the client is closed")
        error.isClosed = true
        return error
    }

    init(_ message: String) { self.message = message }

    init(_ error: FetchError) {
        let isUntrusted = error.kind == .tls && !error.isRetryable
        message = error.message + (isUntrusted ? "; for a private CA, set ca_file or AWS_CA_BUNDLE" : "")
        isTransient = !isUntrusted && error.kind != .config && error.code != "CONTENT"
    }

    /// Reads an XML error response. `secrets` are masked, in case the server echoes them.
    init(_ response: FetchedResponse, hiding secrets: [String]) {
        let document = XMLText(response.body)
        (status, code) = (response.status, document.text("Code") ?? "")
        var text = [code, document.text("Message") ?? ""].filter { !$0.isEmpty }.joined(separator: ": ")
        for secret in secrets where !secret.isEmpty { text = text.replacing(secret, with: Redaction.mask) }
        let detail = HumanText.printable(text.hasSuffix(".") ? String(text.dropLast()) : text)
        message = "status \(status)" + (text.isEmpty ? "" : ", \(detail)")
        isTransient =
            status >= 500 && status != 501 || [307, 408, 429].contains(status)
            || Self.transientCodes.contains(code)
        isUnknown =
            !isTransient && ![401, 403, 412, 501].contains(status) && !Self.permanentCodes.contains(code)
    }

    /// The same error, with `context` at the start of its message.
    func prefixed(_ context: String) -> AWSError {
        var error = self
        error.message = "\(context): \(message)"
        return error
    }
}

import CNats
import Glibc
import MocraConfiguration

/// One connection to a NATS server. It never reconnects: ``NATSConnector`` replaces it.
///
/// Unchecked: libnats guards its connections with its own locks.
@safe final class NATSConnection: @unchecked Sendable {
    let handle: OpaquePointer
    let jetStream: OpaquePointer
    let place: String
    let timeoutMs: Int

    /// Connects, which blocks. Reads the secrets anew, so they can be rotated.
    init(_ configuration: NATSConfiguration, place: String, timeoutMs: Int) throws(BrokerError) {
        var options: OpaquePointer?
        unsafe natsOptions_Create(&options)
        defer { unsafe natsOptions_Destroy(options) }
        try unsafe Self.configure(options, configuration, place: place)
        unsafe natsOptions_SetTimeout(options, Int64(min(timeoutMs, 5_000)))
        unsafe natsOptions_SetWriteDeadline(options, Int64(timeoutMs))
        var handle: OpaquePointer?
        var status = unsafe natsConnection_Connect(&handle, options)
        guard status == NATS_OK, let handle = unsafe handle else { throw Self.error(status, subject: place) }
        var jetStreamOptions = unsafe jsOptions()
        unsafe jetStreamOptions.Wait = Int64(timeoutMs)
        var jetStream: OpaquePointer?
        status = unsafe natsConnection_JetStream(&jetStream, handle, &jetStreamOptions)
        guard status == NATS_OK, let jetStream = unsafe jetStream else {
            unsafe natsConnection_Destroy(handle)
            throw Self.error(status, subject: place)
        }
        unsafe self.handle = unsafe handle
        unsafe self.jetStream = unsafe jetStream
        self.place = place
        self.timeoutMs = timeoutMs
    }

    deinit {
        unsafe jsCtx_Destroy(jetStream)
        unsafe natsConnection_Destroy(handle)
    }

    var isClosed: Bool { unsafe natsConnection_IsClosed(handle) }

    /// Makes the calls in progress fail.
    func close() { unsafe natsConnection_Close(handle) }

    /// Runs a JetStream request, and throws its error.
    func request(
        topic: String? = nil, _ call: (UnsafeMutablePointer<jsErrCode>) -> natsStatus
    ) throws(BrokerError) {
        var code = jsErrCode(0)
        let status = unsafe call(&code)
        if status != NATS_OK { throw error(status, code: code, topic: topic) }
    }

    /// Explains the failure of the last call on this thread.
    func error(_ status: natsStatus, code: jsErrCode = jsErrCode(0), topic: String?, detail: String? = nil)
        -> BrokerError
    {
        let subject = topic.map { "\(place), subject \($0)" } ?? place
        // The server reports a missing permission apart from the request, which then times out.
        var last: UnsafePointer<CChar>?
        if status == NATS_TIMEOUT, unsafe natsConnection_GetLastError(handle, &last) == NATS_NOT_PERMITTED,
            let last = unsafe last
        {
            // The connection would keep that error, and explain every later timeout with it.
            defer { close() }
            return unsafe Self.error(NATS_NOT_PERMITTED, subject: subject, detail: String(cString: last))
        }
        return Self.error(status, code: code, subject: subject, detail: detail)
    }

    private static func error(
        _ status: natsStatus, code: jsErrCode = jsErrCode(0), subject: String, detail: String? = nil
    ) -> BrokerError {
        let text = "\(subject): \(detail ?? lastError(status))"
        switch code {
        case JSStreamNotFoundErr: return .missingTopic("\(subject): no stream stores the subject; create one")
        case JSStreamMessageExceedsMaximumErr:
            return .recordRejected("\(text); raise the stream's max_msg_size")
        case JSNotEnabledErr, JSNotEnabledForAccountErr: return .refused("\(text); enable JetStream")
        case jsErrCode(0), JSClusterNotAvailErr, JSClusterNotLeaderErr, JSClusterIncompleteErr,
            JSStreamOfflineErr, JSConsumerOfflineErr, JSConsumerNotFoundErr:
            break
        case JSStreamStoreFailedErr, JSInsufficientResourcesErr, JSAccountResourcesExceededErr:
            return .unavailable("\(text); free space in the stream, or raise its limits")
        default: return .refused(text)
        }
        switch status {
        case NATS_CONNECTION_AUTH_FAILED:
            return .refused("\(text); check username, password_file and token_file")
        case NATS_NOT_PERMITTED: return .refused("\(text); check the user's permissions")
        case NATS_SSL_ERROR where text.contains("cert"), NATS_SECURE_CONNECTION_WANTED:
            return .refused("\(text); check tls, ca_file and the server's host name")
        case NATS_MAX_PAYLOAD: return .recordRejected("\(text); raise the server's max_payload")
        case NATS_NO_RESPONDERS:
            return .unavailable("\(text); check that JetStream is enabled (nats-server -js)")
        default: return .unavailable("\(text); check that the server is running, and its address")
        }
    }

    /// The library's text without its `(file.c:123): ` prefix, or else the name of the status.
    private static func lastError(_ status: natsStatus) -> String {
        let statusText = unsafe String(cString: natsStatus_GetText(status))
        var last = NATS_OK
        guard let pointer = unsafe nats_GetLastError(&last), last == status else { return statusText }
        let text = unsafe String(cString: pointer)
        let cause = text.firstRange(of: "): ").map { text[$0.upperBound...] } ?? text[...]
        return cause.isEmpty ? statusText : Redaction.text(String(cause))
    }

    private static func configure(
        _ options: OpaquePointer?, _ configuration: NATSConfiguration, place: String
    ) throws(BrokerError) {
        let urls = configuration.urls
        var servers = unsafe urls.map { unsafe UnsafePointer(strdup($0)) }
        defer {
            for index in unsafe servers.indices {
                unsafe free(UnsafeMutablePointer(mutating: servers[index]))
            }
        }
        unsafe natsOptions_SetServers(options, &servers, Int32(urls.count))
        unsafe natsOptions_SetName(options, "mocra")
        unsafe natsOptions_SetAllowReconnect(options, false)
        unsafe natsOptions_SetPingInterval(options, 5_000)
        // Without a handler, libnats prints to standard error.
        unsafe natsOptions_SetErrorHandler(options, { _, _, _, _ in }, nil)
        if let username = configuration.username {
            unsafe natsOptions_SetUserInfo(
                options, username, try Brokers.secret(configuration.readPassword) ?? "")
        }
        if let token = try Brokers.secret(configuration.readToken) {
            unsafe natsOptions_SetToken(options, token)
        }
        guard configuration.tls || urls.contains(where: { $0.hasPrefix("tls://") }) else { return }
        unsafe natsOptions_SetSecure(options, true)
        guard let authorities = configuration.caFile ?? systemAuthorities else { return }
        let status = unsafe natsOptions_LoadCATrustedCertificates(options, authorities)
        if status != NATS_OK { throw .configuration("\(place): \(lastError(status)); check ca_file") }
    }

    /// libnats does not load the system's certificate authorities by itself.
    private static var systemAuthorities: String? {
        let paths = ["/etc/ssl/certs/ca-certificates.crt", "/etc/pki/tls/certs/ca-bundle.crt"]
        return unsafe getenv("SSL_CERT_FILE").map { unsafe String(cString: $0) }
            ?? paths.first { unsafe access($0, R_OK) == 0 }
    }
}

/// A subscription to the replies of a series of numbered requests.
@safe final class NATSInbox {
    let connection: NATSConnection
    private let prefix: String
    private let subscription: OpaquePointer

    init(_ connection: NATSConnection) throws(BrokerError) {
        self.connection = connection
        prefix = "_INBOX.\(String(UInt64.random(in: 0...UInt64.max), radix: 36))."
        var subscription: OpaquePointer?
        let status = unsafe natsConnection_SubscribeSync(&subscription, connection.handle, prefix + "*")
        guard status == NATS_OK, let subscription = unsafe subscription else {
            throw connection.error(status, topic: nil)
        }
        unsafe self.subscription = unsafe subscription
        // The requests bound what arrives, and the library would drop whatever exceeds its own limit.
        unsafe natsSubscription_SetPendingLimits(subscription, -1, -1)
    }

    deinit { unsafe natsSubscription_Destroy(subscription) }

    var hasMessages: Bool {
        var count: UInt64 = 0
        return unsafe natsSubscription_QueuedMsgs(subscription, &count) == NATS_OK && count > 0
    }

    func subject(_ number: Int) -> String { prefix + String(number) }

    /// The number of the request that a reply belongs to.
    func number(of message: OpaquePointer) -> Int {
        unsafe strtol(natsMsg_GetSubject(message) + prefix.utf8.count, nil, 10)
    }

    /// Waits for a message, which the caller destroys.
    func next(_ message: inout OpaquePointer?, waitMs: Int) -> natsStatus {
        unsafe natsSubscription_NextMsg(&message, subscription, Int64(max(1, waitMs)))
    }
}

extension BrokerRecord {
    /// NATS messages have no key, so it travels in this header.
    static let natsKeyHeader = "Mocra-Key"

    /// Copies a NATS message. Malformed headers are left out.
    init(nats message: OpaquePointer) {
        let data = unsafe UnsafeRawBufferPointer(
            start: natsMsg_GetData(message), count: Int(natsMsg_GetDataLength(message)))
        unsafe self.init(value: Array(data))
        var names: UnsafeMutablePointer<UnsafePointer<CChar>?>?
        var count: Int32 = 0
        guard unsafe natsMsgHeader_Keys(message, &names, &count) == NATS_OK, let names = unsafe names else {
            return
        }
        defer { unsafe free(names) }
        for index in 0..<Int(count) {
            var value: UnsafePointer<CChar>?
            guard let name = unsafe names[index], unsafe natsMsgHeader_Get(message, name, &value) == NATS_OK,
                let value = unsafe value
            else { continue }
            let (field, text) = unsafe (String(cString: name), String(cString: value))
            if field == Self.natsKeyHeader { key = text } else { headers[field] = text }
        }
    }
}

import CNats
import FoundationEssentials
import Glibc
import MocraConfiguration
import MocraFastPath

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
        guard status == NATS_OK, let handle = unsafe handle else {
            throw NATSErrors.error(status, subject: place)
        }
        var jetStreamOptions = unsafe jsOptions()
        unsafe jetStreamOptions.Wait = Int64(timeoutMs)
        var jetStream: OpaquePointer?
        status = unsafe natsConnection_JetStream(&jetStream, handle, &jetStreamOptions)
        guard status == NATS_OK, let jetStream = unsafe jetStream else {
            unsafe natsConnection_Destroy(handle)
            throw NATSErrors.error(status, subject: place)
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

    /// Sends a request to `$JS.API.METHOD`, for what libnats does not ask or does not report.
    ///
    /// - Returns: Nil if the server has no such message.
    func call<Response: Decodable>(
        _ method: String, _ body: String, topic: String
    ) throws(BrokerError) -> Response? {
        var reply: OpaquePointer?
        defer { unsafe natsMsg_Destroy(reply) }
        try unsafe request(topic: topic) { _ in
            unsafe natsConnection_RequestString(&reply, handle, "$JS.API.\(method)", body, Int64(timeoutMs))
        }
        return try unsafe response(in: reply, topic: topic)
    }

    /// Decodes a reply of the JetStream API, and throws its error.
    ///
    /// - Returns: Nil if the server has no such message.
    func response<Response: Decodable>(
        in reply: OpaquePointer?, topic: String
    ) throws(BrokerError) -> Response? {
        let body = unsafe UnsafeRawBufferPointer(
            start: natsMsg_GetData(reply), count: Int(natsMsg_GetDataLength(reply)))
        let decoder = JSONDecoder()
        decoder.keyDecodingStrategy = .convertFromSnakeCase
        switch try? decoder.decode(JetStreamReply<Response>.self, from: unsafe Data(body)) {
        case .success(let response)?: return response
        case .failure(let code, _)? where code == JSNoMessageFoundErr.rawValue: return nil
        case .failure(let code, let description)?:
            throw error(NATS_ERR, code: jsErrCode(code), topic: topic, detail: description)
        case nil: throw error(NATS_ERR, topic: topic, detail: "an invalid response")
        }
    }

    /// The server's last complaint about a missing permission. It arrives apart from the request.
    var denial: String? {
        var last: UnsafePointer<CChar>?
        guard unsafe natsConnection_GetLastError(handle, &last) == NATS_NOT_PERMITTED else { return nil }
        return unsafe last.map { unsafe String(cString: $0) }
    }

    /// Explains the failure of the last call on this thread.
    func error(_ status: natsStatus, code: jsErrCode = jsErrCode(0), topic: String?, detail: String? = nil)
        -> BrokerError
    {
        let subject = topic.map { "\(place), subject \($0)" } ?? place
        if status == NATS_TIMEOUT, let denial {
            // The connection would keep that error, and explain every later timeout with it.
            defer { close() }
            return NATSErrors.error(NATS_NOT_PERMITTED, subject: subject, detail: denial)
        }
        return NATSErrors.error(status, code: code, subject: subject, detail: detail)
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
        if status != NATS_OK {
            throw .configuration("\(place): \(NATSErrors.lastError(status)); check ca_file")
        }
    }

    /// libnats does not load the system's certificate authorities by itself.
    private static var systemAuthorities: String? {
        unsafe getenv("SSL_CERT_FILE").map { unsafe String(cString: $0) } ?? LinkedLibraries.systemCABundle
    }
}

private enum JetStreamReply<Response: Decodable>: Decodable {
    private struct Header: Decodable {
        struct Failure: Decodable {
            var errCode: UInt32?
            var description: String?
        }

        var error: Failure?
    }

    case success(Response)
    case failure(code: UInt32, description: String)

    init(from decoder: any Decoder) throws {
        if let error = try Header(from: decoder).error {
            self = .failure(code: error.errCode ?? 0, description: error.description ?? "an unknown error")
        } else {
            self = .success(try Response(from: decoder))
        }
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

import CNats
import Glibc

/// Publishes a batch of records, and then collects JetStream's acknowledgements. Blocks.
struct NATSAppend {
    private let inbox: NATSInbox
    private let topic: String

    private var connection: NATSConnection { inbox.connection }

    init(_ connection: NATSConnection, topic: String) throws(BrokerError) {
        inbox = try NATSInbox(connection)
        self.topic = topic
    }

    /// Returns the records that failed, by index.
    func run(_ records: [BrokerRecord]) -> [Int: BrokerError] {
        var failures: [Int: BrokerError] = [:]
        var isWaiting = [Bool](repeating: true, count: records.count)
        for index in records.indices {
            let status = publish(records[index], reply: inbox.subject(index))
            guard status != NATS_OK else { continue }
            failures[index] = connection.error(status, topic: topic)
            isWaiting[index] = false
        }
        var waiting = records.count - failures.count
        while waiting > 0 {
            var reply: OpaquePointer?
            let status = unsafe inbox.next(&reply, waitMs: connection.timeoutMs)
            guard status == NATS_OK, let reply = unsafe reply else {
                let error = status == NATS_NO_RESPONDERS ? silence() : connection.error(status, topic: topic)
                for index in records.indices where isWaiting[index] { failures[index] = error }
                break
            }
            defer { unsafe natsMsg_Destroy(reply) }
            let index = unsafe inbox.number(of: reply)
            // A plain subscriber of the subject may reply too, so only JetStream's replies count.
            guard isWaiting.indices.contains(index), isWaiting[index],
                let text = unsafe natsMsg_GetData(reply),
                unsafe strstr(text, "\"stream\":") != nil
            else { continue }
            if unsafe strstr(text, "\"error\":") != nil {
                failures[index] = unsafe rejection(String(cString: text))
            }
            isWaiting[index] = false
            waiting -= 1
        }
        return failures
    }

    /// The error for a publish that had no responders: the stream is either missing or electing a leader.
    private func silence() -> BrokerError {
        do throws(BrokerError) {
            let name = try NATSStreams(connection: connection).stream(of: topic).name
            return .unavailable("\(connection.place), subject \(topic): the stream \(name) had no leader")
        } catch .refused {
            // The user may be allowed to publish and nothing else.
            return connection.error(NATS_NO_RESPONDERS, code: JSStreamNotFoundErr, topic: topic)
        } catch {
            return error
        }
    }

    private func publish(_ record: BrokerRecord, reply: String) -> natsStatus {
        guard let size = Int32(exactly: record.value.count) else { return NATS_MAX_PAYLOAD }
        if record.key == nil, record.headers.isEmpty {
            return unsafe natsConnection_PublishRequest(connection.handle, topic, reply, record.value, size)
        }
        var message: OpaquePointer?
        let status = unsafe record.value.withUnsafeBytes { value in
            unsafe natsMsg_Create(
                &message, topic, reply, value.baseAddress?.assumingMemoryBound(to: CChar.self), size)
        }
        guard status == NATS_OK else { return status }
        defer { unsafe natsMsg_Destroy(message) }
        // libnats cannot parse a header without a value.
        if let key = record.key, !key.isEmpty {
            unsafe natsMsgHeader_Set(message, BrokerRecord.natsKeyHeader, key)
        }
        for (name, value) in record.headers where !value.isEmpty {
            unsafe natsMsgHeader_Set(message, name, value)
        }
        return unsafe natsConnection_PublishMsg(connection.handle, message)
    }

    /// Explains a reply such as `{"error":{"code":400,"err_code":10054,"description":"…"},…}`.
    private func rejection(_ reply: String) -> BrokerError {
        func text(after name: String) -> Substring? {
            reply.firstRange(of: name).map { reply[$0.upperBound...] }
        }
        let code = text(after: "\"err_code\":").flatMap { UInt32($0.prefix(while: \.isNumber)) } ?? 0
        let description = text(after: "\"description\":\"")?.prefix { $0 != "\"" } ?? reply.prefix(200)
        return connection.error(NATS_ERR, code: jsErrCode(code), topic: topic, detail: String(description))
    }
}

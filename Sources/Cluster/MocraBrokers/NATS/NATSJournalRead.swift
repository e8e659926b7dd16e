import CNats
import FoundationEssentials

/// Reads consecutive records of a journal with several requests in flight. With `js_GetMsg`, a replay would
/// wait one round trip for each record. Blocks.
struct NATSJournalRead {
    /// The response to `$JS.API.STREAM.MSG.GET`.
    private struct Response: Decodable {
        struct Message: Decodable {
            var seq: Int64
            /// Absent if the message is empty.
            var data: Data?
        }

        var message: Message
    }

    /// The most records per read. It is small because a replay can be cancelled only between reads.
    private static let recordsMax: Int = 256
    /// Limits a window to 8 MiB when the largest records follow small ones.
    private static let windowMax: Int = 16
    /// The expected size of the responses in flight. Commits share the connection, and wait behind them.
    private static let windowBytes: Int = 1 << 20

    private let inbox: NATSInbox
    private let stream: String
    private let topic: String

    private var connection: NATSConnection { inbox.connection }

    init(_ connection: NATSConnection, stream: String, topic: String) throws(BrokerError) {
        inbox = try NATSInbox(connection)
        (self.stream, self.topic) = (stream, topic)
    }

    /// Returns the first records of a range. It stops before a missing one.
    func run(_ sequences: Range<Int64>) throws(BrokerError) -> [[UInt8]] {
        var records: [[UInt8]] = []
        var rest = sequences.prefix(Self.recordsMax)
        var (window, bytes) = (4, 0)
        while !rest.isEmpty, bytes < BrokerLimits.readBytes {
            var largest = 1
            for record in try request(rest.prefix(window)) {
                guard let record else { return records }
                records.append(record)
                (bytes, largest) = (bytes + record.count, max(largest, record.count))
            }
            rest = rest.dropFirst(window)
            window = min(2 * window, Self.windowMax, max(1, Self.windowBytes / largest))
        }
        return records
    }

    /// Nil stands for a record that the stream does not have.
    private func request(_ sequences: Range<Int64>) throws(BrokerError) -> [[UInt8]?] {
        for sequence in sequences {
            try unsafe connection.request(topic: topic) { _ in
                unsafe natsConnection_PublishRequestString(
                    connection.handle, "$JS.API.STREAM.MSG.GET.\(stream)", inbox.subject(Int(sequence)),
                    "{\"seq\":\(sequence)}")
            }
        }
        var records = [[UInt8]?](repeating: nil, count: sequences.count)
        var waiting = Set(sequences)
        while !waiting.isEmpty {
            var reply: OpaquePointer?
            let status = unsafe inbox.next(&reply, waitMs: connection.timeoutMs)
            guard status == NATS_OK, let reply = unsafe reply else {
                throw connection.error(status, topic: topic)
            }
            defer { unsafe natsMsg_Destroy(reply) }
            // The servers of a cluster can respond out of order, and more than once.
            guard let sequence = unsafe waiting.remove(Int64(inbox.number(of: reply))) else { continue }
            let response: Response? = try unsafe connection.response(in: reply, topic: topic)
            guard let message = response?.message else { continue }
            guard message.seq == sequence else {
                throw connection.error(
                    NATS_ERR, topic: topic, detail: "got record \(message.seq) instead of \(sequence)")
            }
            records[Int(sequence - sequences.lowerBound)] = Array(message.data ?? Data())
        }
        return records
    }
}

import CRdKafka
import Synchronization

/// One batch of records on its way to Kafka. It keeps itself alive until the last delivery report.
///
/// Unchecked: `slots` does not change after `init`, and `state` guards the rest.
@safe final class KafkaAppend: @unchecked Sendable {
    private struct State {
        var unreported: Int
        var failures: [Int: rd_kafka_resp_err_t] = [:]
    }

    /// The error codes of the records that failed, by index.
    let outcome = Outcome<[Int: rd_kafka_resp_err_t]>()
    /// One slot per record, whose address is the record's opaque pointer in librdkafka. Every slot points to
    /// this batch, and its position in the buffer is the record's index.
    private let slots: UnsafeMutablePointer<Unmanaged<KafkaAppend>>
    private let state: Mutex<State>
    private let onDelivery: (@Sendable (rd_kafka_resp_err_t, Int64) -> Void)?

    /// Hands at least one record to the producer, which copies them. Does not block.
    ///
    /// - Parameter onDelivery: Gets each record's error code and offset, on any thread.
    init(
        _ records: [BrokerRecord], topic: String, client: KafkaClient,
        onDelivery: (@Sendable (rd_kafka_resp_err_t, Int64) -> Void)? = nil
    ) {
        self.onDelivery = onDelivery
        unsafe slots = .allocate(capacity: records.count)
        state = Mutex(State(unreported: records.count))
        unsafe slots.initialize(repeating: .passRetained(self), count: records.count)
        guard let handle = unsafe rd_kafka_topic_new(client.handle, topic, nil) else {
            for index in records.indices { finish(index, RD_KAFKA_RESP_ERR_TOPIC_EXCEPTION) }
            return
        }
        defer { unsafe rd_kafka_topic_destroy(handle) }
        var fields = unsafe [rd_kafka_vu_t](repeating: rd_kafka_vu_t(), count: 7)
        unsafe fields[0].vtype = RD_KAFKA_VTYPE_RKT
        unsafe fields[0].u.rkt = unsafe handle
        unsafe fields[1].vtype = RD_KAFKA_VTYPE_MSGFLAGS
        unsafe fields[1].u.i = RD_KAFKA_MSG_F_COPY
        unsafe fields[2].vtype = RD_KAFKA_VTYPE_OPAQUE
        unsafe fields[3].vtype = RD_KAFKA_VTYPE_VALUE
        unsafe fields[4].vtype = RD_KAFKA_VTYPE_KEY
        unsafe fields[5].vtype = RD_KAFKA_VTYPE_PARTITION
        unsafe fields[6].vtype = RD_KAFKA_VTYPE_HEADERS
        for index in records.indices {
            unsafe fields[2].u.ptr = unsafe UnsafeMutableRawPointer(slots + index)
            let code = unsafe Self.produce(records[index], fields: &fields, client: client)
            if code != RD_KAFKA_RESP_ERR_NO_ERROR { finish(index, code) }
        }
    }

    deinit { unsafe slots.deallocate() }

    /// Passes each delivery report of an event to its batch.
    static func report(_ event: OpaquePointer) {
        while let message = unsafe rd_kafka_event_message_next(event) {
            let slot = unsafe message.pointee._private.assumingMemoryBound(to: Unmanaged<KafkaAppend>.self)
            let batch = unsafe slot.pointee.takeUnretainedValue()
            unsafe batch.finish(slot - batch.slots, message.pointee.err, offset: message.pointee.offset)
        }
    }

    private static func produce(
        _ record: BrokerRecord, fields: inout [rd_kafka_vu_t], client: KafkaClient
    ) -> rd_kafka_resp_err_t {
        let headers = unsafe record.headers.isEmpty ? nil : rd_kafka_headers_new(record.headers.count)
        for (name, value) in record.headers {
            unsafe rd_kafka_header_add(headers, name, -1, value, value.utf8.count)
        }
        unsafe fields[5].u.i32 = record.partition ?? -1
        unsafe fields[6].u.headers = unsafe headers
        var key = record.key ?? ""
        let error = key.withUTF8 { key in
            unsafe record.value.withUnsafeBytes { value in
                unsafe fields[3].u.mem.ptr = unsafe UnsafeMutableRawPointer(mutating: value.baseAddress)
                unsafe fields[3].u.mem.size = value.count
                unsafe fields[4].u.mem.ptr =
                    unsafe record.key == nil ? nil : UnsafeMutableRawPointer(mutating: key.baseAddress)
                unsafe fields[4].u.mem.size = key.count
                return unsafe rd_kafka_produceva(client.handle, fields, headers == nil ? 6 : 7)
            }
        }
        guard let error = unsafe error else { return RD_KAFKA_RESP_ERR_NO_ERROR }
        defer { unsafe rd_kafka_error_destroy(error) }
        // The producer owns the headers only if it took the record.
        if let headers = unsafe headers { unsafe rd_kafka_headers_destroy(headers) }
        return unsafe rd_kafka_error_code(error)
    }

    private func finish(_ index: Int, _ code: rd_kafka_resp_err_t, offset: Int64 = -1) {
        onDelivery?(code, offset)
        let failures: [Int: rd_kafka_resp_err_t]? = state.withLock { state in
            if code != RD_KAFKA_RESP_ERR_NO_ERROR { state.failures[index] = code }
            state.unreported -= 1
            return state.unreported == 0 ? state.failures : nil
        }
        guard let failures else { return }
        outcome.set(failures)
        unsafe Unmanaged.passUnretained(self).release()
    }
}

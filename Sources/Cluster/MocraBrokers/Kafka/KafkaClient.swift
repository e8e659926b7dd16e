import CRdKafka
import Glibc

/// One librdkafka handle. Releasing the last reference blocks, so only blocking threads keep one.
///
/// Unchecked: librdkafka guards its handles with its own locks.
@safe final class KafkaClient: @unchecked Sendable {
    enum Role {
        /// Produces and administers. librdkafka's background thread serves its events.
        case producer
        /// Reads partitions or offsets outside a group. The background thread serves its errors.
        case reader
        /// A group member, whose driver polls for events.
        case member
    }

    let handle: OpaquePointer
    let errors: KafkaErrors
    /// Detects group rejoins. It is installed only for the `member` role.
    let rejoins: KafkaRejoinWatch
    private let role: Role

    /// Later properties override earlier ones. Does not wait for the network.
    init(_ role: Role, properties: [(String, String)], errors: KafkaErrors) throws(BrokerError) {
        let configuration = unsafe rd_kafka_conf_new()
        var text = [CChar](repeating: 0, count: 512)
        func failure(_ advice: String) -> BrokerError {
            unsafe rd_kafka_conf_destroy(configuration)
            let reason = String(
                decoding: text.prefix { $0 != 0 }.map { UInt8(truncatingIfNeeded: $0) }, as: UTF8.self)
            return .configuration("\(errors.place): \(reason); \(advice)")
        }
        for (name, value) in properties {
            guard unsafe rd_kafka_conf_set(configuration, name, value, &text, 512) == RD_KAFKA_CONF_OK else {
                throw failure("correct \"\(name)\" in properties")
            }
        }
        // Without a callback, librdkafka logs to standard error. Its errors also arrive as events.
        if !properties.contains(where: { $0.0 == "debug" }) {
            unsafe rd_kafka_conf_set_log_cb(configuration) { _, _, _, _ in }
        }
        unsafe rd_kafka_conf_set_opaque(configuration, Unmanaged.passUnretained(errors).toOpaque())
        let rejoins = KafkaRejoinWatch()
        if role == .member {
            unsafe rejoins.install(in: configuration)
            unsafe rd_kafka_conf_set_events(
                configuration, RD_KAFKA_EVENT_ERROR | RD_KAFKA_EVENT_REBALANCE | RD_KAFKA_EVENT_OFFSET_COMMIT)
        } else {
            unsafe rd_kafka_conf_set_events(configuration, RD_KAFKA_EVENT_ERROR | RD_KAFKA_EVENT_DR)
            unsafe rd_kafka_conf_set_background_event_cb(configuration) { _, event, context in
                guard let event = unsafe event, let context = unsafe context else { return }
                unsafe KafkaClient.serve(
                    event, errors: Unmanaged<KafkaErrors>.fromOpaque(context).takeUnretainedValue())
            }
        }
        let type = role == .producer ? RD_KAFKA_PRODUCER : RD_KAFKA_CONSUMER
        guard let handle = unsafe rd_kafka_new(type, configuration, &text, 512) else {
            throw failure("check ca_file and properties")
        }
        unsafe self.handle = unsafe handle
        self.errors = errors
        self.rejoins = rejoins
        self.role = role
        if role == .member {
            unsafe rd_kafka_poll_set_consumer(handle)
        } else {
            let (main, background) = unsafe (
                rd_kafka_queue_get_main(handle), rd_kafka_queue_get_background(handle)
            )
            unsafe rd_kafka_queue_forward(main, background)
            unsafe rd_kafka_queue_destroy(main)
            unsafe rd_kafka_queue_destroy(background)
        }
    }

    deinit {
        if role == .producer {
            // Every waiting append gets its delivery reports before the handle goes.
            unsafe rd_kafka_purge(handle, RD_KAFKA_PURGE_F_QUEUE | RD_KAFKA_PURGE_F_INFLIGHT)
            unsafe rd_kafka_flush(handle, 5_000)
        }
        unsafe rd_kafka_destroy_flags(handle, RD_KAFKA_DESTROY_F_NO_CONSUMER_CLOSE)
    }

    /// Whether the handle is unusable. Only `enable.idempotence` and `group.instance.id` can cause that.
    var hasFailed: Bool { unsafe rd_kafka_fatal_error(handle, nil, 0) != RD_KAFKA_RESP_ERR_NO_ERROR }

    private static func serve(_ event: OpaquePointer, errors: KafkaErrors) {
        defer { unsafe rd_kafka_event_destroy(event) }
        switch unsafe rd_kafka_event_type(event) {
        case RD_KAFKA_EVENT_DR: unsafe KafkaAppend.report(event)
        case RD_KAFKA_EVENT_ERROR:
            unsafe errors.note(
                rd_kafka_event_error(event), String(cString: rd_kafka_event_error_string(event)))
        default: break
        }
    }
}

/// A list of one topic's partitions, each with an offset.
@safe final class KafkaPartitionList {
    let pointer: UnsafeMutablePointer<rd_kafka_topic_partition_list_t>

    init(_ topic: String, offsets: [Int32: Int64]) {
        unsafe pointer = unsafe rd_kafka_topic_partition_list_new(Int32(offsets.count))
        for (partition, offset) in offsets {
            unsafe rd_kafka_topic_partition_list_add(pointer, topic, partition).pointee.offset = offset
        }
    }

    convenience init(_ topic: String, partitions: [Int32], offset: Int32 = RD_KAFKA_OFFSET_INVALID) {
        self.init(topic, offsets: Dictionary(uniqueKeysWithValues: partitions.map { ($0, Int64(offset)) }))
    }

    init(copying list: UnsafePointer<rd_kafka_topic_partition_list_t>) {
        unsafe pointer = unsafe rd_kafka_topic_partition_list_copy(list)
    }

    convenience init(_ topic: String, checkpoints: [Int32: OffsetCheckpoint]) {
        self.init(topic, offsets: checkpoints.mapValues(\.offset))
        for index in unsafe 0..<Int(pointer.pointee.cnt) {
            let entry = unsafe pointer.pointee.elems + index
            let metadata = unsafe checkpoints[entry.pointee.partition]?.metadata ?? ""
            // The list frees it.
            unsafe entry.pointee.metadata = unsafe UnsafeMutableRawPointer(strdup(metadata))
            unsafe entry.pointee.metadata_size = metadata.utf8.count
        }
    }

    deinit { unsafe rd_kafka_topic_partition_list_destroy(pointer) }

    var entries: [(partition: Int32, offset: Int64, metadata: String, error: rd_kafka_resp_err_t)] {
        unsafe (0..<Int(pointer.pointee.cnt)).map { index in
            let entry = unsafe pointer.pointee.elems[index]
            let metadata = unsafe UnsafeRawBufferPointer(start: entry.metadata, count: entry.metadata_size)
            return unsafe (
                entry.partition, entry.offset, String(decoding: metadata, as: UTF8.self), entry.err
            )
        }
    }
}

extension BrokerMessage {
    /// Copies a consumed message.
    init(_ pointer: UnsafePointer<rd_kafka_message_t>, isRedelivered: Bool = false) {
        let message = unsafe pointer.pointee
        var record = unsafe BrokerRecord(
            value: Array(UnsafeRawBufferPointer(start: message.payload, count: message.len)))
        if let key = unsafe message.key {
            record.key = unsafe String(
                decoding: UnsafeRawBufferPointer(start: key, count: message.key_len), as: UTF8.self)
        }
        var headers: OpaquePointer?
        if unsafe rd_kafka_message_headers(pointer, &headers) == RD_KAFKA_RESP_ERR_NO_ERROR {
            for index in unsafe 0..<rd_kafka_header_cnt(headers) {
                var name: UnsafePointer<CChar>?
                var value: UnsafeRawPointer?
                var size = 0
                unsafe rd_kafka_header_get_all(headers, index, &name, &value, &size)
                guard let name = unsafe name else { continue }
                unsafe record.headers[String(cString: name)] = unsafe String(
                    decoding: UnsafeRawBufferPointer(start: value, count: value == nil ? 0 : size),
                    as: UTF8.self)
            }
        }
        unsafe self.init(
            record, position: BrokerPosition(partition: message.partition, offset: message.offset),
            timestampMs: max(0, rd_kafka_message_timestamp(pointer, nil)), isRedelivered: isRedelivered)
    }
}

import CRdKafka
import Glibc
import MocraFastPath

/// Blocking requests about topics: metadata, offsets, reading, trimming, creation and validation.
struct KafkaTopics {
    /// What the cluster's metadata says about a topic.
    struct Layout {
        var partitions: [Int32]
        var replicas: Int
        var brokers: Int
        /// The id of one live broker.
        var anyBroker: Int32
    }

    let client: KafkaClient
    let timeoutMs: Int32

    private var errors: KafkaErrors { client.errors }

    /// Kafka defines an unknown topic as retriable, because its brokers hear of a new one at different times.
    private var retries: BrokerRetries { BrokerRetries(timeoutMs: Int(timeoutMs), awaitsTopic: true) }

    /// Counts the brokers, which takes one round trip.
    @discardableResult
    func brokerCount() throws(BrokerError) -> Int {
        try retries.run { () throws(BrokerError) in
            var metadata: UnsafePointer<rd_kafka_metadata_t>?
            // If one broker hangs, there is time to ask another.
            try unsafe errors.check(rd_kafka_metadata(client.handle, 0, nil, &metadata, timeoutMs / 2))
            defer { unsafe rd_kafka_metadata_destroy(metadata) }
            errors.clear()
            return unsafe Int(metadata?.pointee.broker_cnt ?? 0)
        }
    }

    /// - Parameter isExpected: Whether to wait a moment for a topic that the broker does not know.
    func layout(of topic: String, isExpected: Bool = true) throws(BrokerError) -> Layout {
        try BrokerRetries(timeoutMs: Int(timeoutMs), awaitsTopic: isExpected).run { () throws(BrokerError) in
            try requestLayout(of: topic)
        }
    }

    private func requestLayout(of topic: String) throws(BrokerError) -> Layout {
        guard let handle = unsafe rd_kafka_topic_new(client.handle, topic, nil) else {
            throw errors.error(RD_KAFKA_RESP_ERR_TOPIC_EXCEPTION, topic: topic)
        }
        defer { unsafe rd_kafka_topic_destroy(handle) }
        var metadata: UnsafePointer<rd_kafka_metadata_t>?
        try unsafe errors.check(
            rd_kafka_metadata(client.handle, 0, handle, &metadata, timeoutMs), topic: topic)
        defer { unsafe rd_kafka_metadata_destroy(metadata) }
        errors.clear()
        guard let cluster = unsafe metadata?.pointee, unsafe cluster.topic_cnt == 1,
            unsafe cluster.broker_cnt > 0
        else {
            throw errors.error(RD_KAFKA_RESP_ERR__UNKNOWN_TOPIC, topic: topic)
        }
        let found = unsafe cluster.topics.pointee
        try unsafe errors.check(found.err, topic: topic)
        let partitions = unsafe UnsafeBufferPointer(start: found.partitions, count: Int(found.partition_cnt))
        return unsafe Layout(
            partitions: partitions.map { unsafe $0.id },
            replicas: unsafe Int(partitions.map { unsafe $0.replica_cnt }.min() ?? 0),
            brokers: unsafe Int(cluster.broker_cnt), anyBroker: cluster.brokers.pointee.id)
    }

    func offsets(of topic: String) throws(BrokerError) -> [Int32: Range<Int64>] {
        try offsets(of: topic, try layout(of: topic).partitions)
    }

    func offsets(of topic: String, _ partitions: [Int32]) throws(BrokerError) -> [Int32: Range<Int64>] {
        let retries = retries
        while true {
            do throws(BrokerError) {
                // The protocol uses these two logical offsets as timestamps too.
                let starts = try offsets(of: topic, partitions, at: RD_KAFKA_OFFSET_BEGINNING)
                let ends = try offsets(of: topic, partitions, at: RD_KAFKA_OFFSET_END)
                return Dictionary(uniqueKeysWithValues: ends.map { ($0, min(starts[$0] ?? 0, $1)..<$1) })
            } catch {
                try retries.pause(after: error)
                // librdkafka would answer from its cache again. The next attempt reports any failure.
                _ = try? requestLayout(of: topic)
            }
        }
    }

    /// The group's checkpoints, for the partitions that have one. The client must have the group's id.
    func checkpoints(of topic: String, _ partitions: [Int32]) throws(BrokerError) -> [Int32: OffsetCheckpoint]
    {
        try retries.run { () throws(BrokerError) in
            let list = KafkaPartitionList(topic, partitions: partitions)
            try unsafe errors.check(rd_kafka_committed(client.handle, list.pointer, timeoutMs), topic: topic)
            errors.clear()
            var checkpoints: [Int32: OffsetCheckpoint] = [:]
            for entry in list.entries {
                try errors.check(entry.error, topic: topic)
                guard entry.offset >= 0 else { continue }
                checkpoints[entry.partition] = OffsetCheckpoint(
                    offset: entry.offset, metadata: entry.metadata)
            }
            return checkpoints
        }
    }

    /// Reads up to `limit` messages from the start of `offsets`, which must exist. The client must be a
    /// reader.
    func read(
        _ topic: String, partition: Int32, offsets: Range<Int64>, limit: Int
    ) throws(BrokerError) -> [BrokerMessage] {
        let handle = unsafe rd_kafka_topic_new(client.handle, topic, nil)
        guard unsafe handle != nil else {
            throw errors.error(RD_KAFKA_RESP_ERR_TOPIC_EXCEPTION, topic: topic)
        }
        defer { unsafe rd_kafka_topic_destroy(handle) }
        guard unsafe rd_kafka_consume_start(handle, partition, offsets.lowerBound) == 0 else {
            throw errors.error(rd_kafka_last_error(), topic: topic)
        }
        defer { unsafe rd_kafka_consume_stop(handle, partition) }
        var messages: [BrokerMessage] = []
        var bytes = 0
        while messages.count < limit, bytes < BrokerLimits.readBytes,
            messages.last?.position.offset != offsets.last
        {
            guard let message = unsafe rd_kafka_consume(handle, partition, timeoutMs) else {
                throw errors.timedOut
            }
            defer { unsafe rd_kafka_message_destroy(message) }
            if unsafe message.pointee.err == RD_KAFKA_RESP_ERR__PARTITION_EOF {
                // No messages would mean that the range has none, but a lagging replica may have responded.
                guard messages.isEmpty, unsafe message.pointee.offset < offsets.upperBound else { break }
                throw .unavailable("\(errors.place), topic \(topic): partition \(partition) ended early")
            }
            try unsafe errors.check(message.pointee.err, topic: topic, needs: .read)
            unsafe messages.append(BrokerMessage(message))
            unsafe bytes += message.pointee.len
        }
        return messages
    }

    func trim(_ topic: String, partition: Int32, before offset: Int64) throws(BrokerError) {
        // Kafka reads a negative offset as the end of the partition.
        guard offset > 0 else { return }
        let list = KafkaPartitionList(topic, offsets: [partition: offset])
        var request = unsafe rd_kafka_DeleteRecords_new(list.pointer)
        defer { withExtendedLifetime(list) { unsafe rd_kafka_DeleteRecords_destroy(request) } }
        let event = try unsafe administer(topic, needs: .delete) {
            unsafe rd_kafka_DeleteRecords(client.handle, &request, 1, $0, $1)
        }
        defer { unsafe rd_kafka_event_destroy(event) }
        let results = unsafe KafkaPartitionList(copying: rd_kafka_DeleteRecords_result_offsets(event))
        for entry in results.entries { try errors.check(entry.error, topic: topic, needs: .delete) }
    }

    // MARK: Creation and validation

    func prepare(
        _ topic: TopicSpecification, partitions: Int, replication: Int?
    ) throws(BrokerError) -> [String] {
        var plan = KafkaTopicPlan(topic, partitions: partitions, replication: replication)
        var found: Layout
        do throws(BrokerError) {
            found = try layout(of: topic.name, isExpected: false)
        } catch .missingTopic {
            plan.brokers = try brokerCount()
            do throws(BrokerError) {
                try create(plan)
            } catch .refused(let reason) {
                let advice =
                    "\(reason). The topic is missing and mocra cannot create it. Run: \(plan.command)"
                guard topic.purpose != .journal else { throw .refused(advice) }
                return [advice]
            }
            found = try layoutOnceLed(topic.name)
        }
        plan.brokers = found.brokers
        var warnings = plan.warnings(partitions: found.partitions.count, replicas: found.replicas)
        var current: [String: String] = [:]
        do throws(BrokerError) {
            current = try retries.run { () throws(BrokerError) in
                try settings(RD_KAFKA_RESOURCE_TOPIC, topic.name, from: try layout(of: topic.name).anyBroker)
            }
            // Few users may read a broker's settings, and the plan then assumes the default.
            if plan.outlastsOffsets(current),
                let cluster = try? settings(
                    RD_KAFKA_RESOURCE_BROKER, "\(found.anyBroker)", from: found.anyBroker),
                let minutes = cluster["offsets.retention.minutes"].flatMap({ Int64($0) })
            {
                plan.offsetsRetentionMs = minutes * 60_000
            }
            warnings += plan.warnings(settings: current, replicas: found.replicas)
        } catch {
            // A timeout must not skip a journal's check. A broker that refuses the request never allows it.
            if topic.purpose == .journal, case .unavailable = error { throw error }
            if let needs = plan.needs {
                warnings.append("cannot read its settings (\(error)); it needs \(needs)")
            }
        }
        if let reason = plan.refusal(partitions: found.partitions.count, settings: current) {
            throw .refused("Kafka topic \(topic.name): \(reason)")
        }
        return warnings.map { "Kafka topic \(topic.name): \($0)" }
    }

    private func create(_ plan: KafkaTopicPlan) throws(BrokerError) {
        do throws(BrokerError) {
            try retries.run { () throws(BrokerError) in try create(plan, settings: plan.settings) }
        } catch .refused {
            // Managed services reject settings that they fix themselves. The validation warns of unsafe ones.
            try create(plan, settings: plan.portableSettings)
        }
    }

    private func create(_ plan: KafkaTopicPlan, settings: [(String, String)]) throws(BrokerError) {
        let name = plan.topic.name
        var request = unsafe rd_kafka_NewTopic_new(name, Int32(plan.partitions), Int32(plan.replicas), nil, 0)
        guard unsafe request != nil else {
            throw errors.error(RD_KAFKA_RESP_ERR_INVALID_PARTITIONS, topic: name)
        }
        defer { unsafe rd_kafka_NewTopic_destroy(request) }
        for (key, value) in settings { unsafe rd_kafka_NewTopic_set_config(request, key, value) }
        let event = try unsafe administer(name, needs: .create) {
            unsafe rd_kafka_CreateTopics(client.handle, &request, 1, $0, $1)
        }
        defer { unsafe rd_kafka_event_destroy(event) }
        var count = 0
        guard let results = unsafe rd_kafka_CreateTopics_result_topics(event, &count), count == 1 else {
            return
        }
        let code = unsafe rd_kafka_topic_result_error(results[0])
        // Nodes that start together race to create it.
        guard code != RD_KAFKA_RESP_ERR_NO_ERROR, code != RD_KAFKA_RESP_ERR_TOPIC_ALREADY_EXISTS else {
            return
        }
        let detail = unsafe rd_kafka_topic_result_error_string(results[0]).map { unsafe String(cString: $0) }
        throw errors.error(code, topic: name, needs: .create, detail: detail)
    }

    /// Waits until the brokers have heard of a new topic, and its partitions have leaders.
    private func layoutOnceLed(_ topic: String) throws(BrokerError) -> Layout {
        let deadline = LoopInstant.now().advanced(byMs: Int(timeoutMs))
        while LoopInstant.now() < deadline, (try? offsets(of: topic)) == nil { usleep(50_000) }
        return try layout(of: topic)
    }

    private func settings(
        _ type: rd_kafka_ResourceType_t, _ name: String, from broker: Int32
    ) throws(BrokerError) -> [String: String] {
        var request = unsafe rd_kafka_ConfigResource_new(type, name)
        defer { unsafe rd_kafka_ConfigResource_destroy(request) }
        let event = try unsafe administer(name, needs: .describeConfigs, broker: broker) {
            unsafe rd_kafka_DescribeConfigs(client.handle, &request, 1, $0, $1)
        }
        defer { unsafe rd_kafka_event_destroy(event) }
        var count = 0
        guard let resources = unsafe rd_kafka_DescribeConfigs_result_resources(event, &count), count == 1
        else {
            return [:]
        }
        try unsafe errors.check(
            rd_kafka_ConfigResource_error(resources[0]), topic: name, needs: .describeConfigs)
        let entries = unsafe rd_kafka_ConfigResource_configs(resources[0], &count)
        var settings: [String: String] = [:]
        for index in 0..<count {
            guard let value = unsafe rd_kafka_ConfigEntry_value(entries?[index]) else { continue }
            unsafe settings[String(cString: rd_kafka_ConfigEntry_name(entries?[index]))] = unsafe String(
                cString: value)
        }
        return settings
    }

    // MARK: Requests

    private func offsets(
        of topic: String, _ partitions: [Int32], at end: Int32
    ) throws(BrokerError) -> [Int32: Int64] {
        let list = KafkaPartitionList(topic, partitions: partitions, offset: end)
        try unsafe errors.check(
            rd_kafka_offsets_for_times(client.handle, list.pointer, timeoutMs), topic: topic)
        var offsets: [Int32: Int64] = [:]
        for entry in list.entries {
            try errors.check(entry.error, topic: topic)
            guard entry.offset >= 0 else {
                throw errors.error(RD_KAFKA_RESP_ERR_LEADER_NOT_AVAILABLE, topic: topic)
            }
            offsets[entry.partition] = entry.offset
        }
        return offsets
    }

    /// Sends an admin request, and returns its result event for the caller to destroy.
    /// - Parameter broker: Without one, the request waits for the controller or the partition's leader.
    private func administer(
        _ topic: String, needs operation: KafkaErrors.Operation, broker: Int32? = nil,
        _ send: (_ options: OpaquePointer?, _ queue: OpaquePointer?) -> Void
    ) throws(BrokerError) -> OpaquePointer {
        let options = unsafe rd_kafka_AdminOptions_new(client.handle, RD_KAFKA_ADMIN_OP_ANY)
        let queue = unsafe rd_kafka_queue_new(client.handle)
        defer {
            unsafe rd_kafka_AdminOptions_destroy(options)
            unsafe rd_kafka_queue_destroy(queue)
        }
        unsafe rd_kafka_AdminOptions_set_request_timeout(options, timeoutMs, nil, 0)
        if let broker { unsafe rd_kafka_AdminOptions_set_broker(options, broker, nil, 0) }
        unsafe send(options, queue)
        guard let event = unsafe rd_kafka_queue_poll(queue, 2 * timeoutMs) else { throw errors.timedOut }
        let code = unsafe rd_kafka_event_error(event)
        guard code == RD_KAFKA_RESP_ERR_NO_ERROR else {
            defer { unsafe rd_kafka_event_destroy(event) }
            throw unsafe errors.error(
                code, topic: topic, needs: operation,
                detail: String(cString: rd_kafka_event_error_string(event)))
        }
        return unsafe event
    }
}

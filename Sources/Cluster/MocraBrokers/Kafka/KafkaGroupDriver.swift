import CRdKafka
import MocraFastPath

/// A member of a Kafka consumer group.
///
/// Each partition has a queue of its own, apart from the queue of group events. The driver always polls the
/// events, which keeps it in the group, and takes messages only on demand. A partition is paused by leaving
/// its queue alone: librdkafka stops fetching once that queue is full.
///
/// A revocation is answered only once the messages in progress are done, so that the next owner does not
/// repeat them. Meanwhile librdkafka sends heartbeats, and pauses all partitions.
@safe final class KafkaGroupDriver: GroupDriver {
    @safe private final class Partition {
        let number: Int32
        let queue: OpaquePointer
        var window: OffsetWindowMachine
        var committed: OffsetCheckpoint?
        /// When `take` last got a message from it.
        var activeAt = LoopInstant.now()

        init(_ number: Int32, queue: OpaquePointer, checkpoint: OffsetCheckpoint?) {
            self.number = number
            unsafe self.queue = unsafe queue
            window = OffsetWindowMachine(checkpoint)
            committed = checkpoint
        }

        deinit {
            unsafe rd_kafka_queue_cb_event_enable(queue, nil, nil)
            unsafe rd_kafka_queue_destroy(queue)
        }
    }

    private static let commitIntervalMs = 250
    /// How long a commit is delayed when a rejoin may be about to start.
    private static let commitDelayMs: Int = 1_000
    /// A partition that was idle for longer than this is checked for a recreated topic. Deleting and
    /// recreating a topic always takes longer.
    private static let idleMs = 500
    /// How long a revocation or a close waits for the broker.
    private static let leaveTimeoutMs: Int32 = 3_000

    private let topics: KafkaTopics
    /// Reads the group's offsets, also during a rebalance.
    private let observer: KafkaTopics
    private let topic: String
    private let inFlightMax: Int
    private let wakeup: Wakeup
    private let groupQueue: OpaquePointer
    private var partitions: [Int32: Partition] = [:]
    private var events: [GroupEvent] = []
    private var nextCommitAt = LoopInstant.now()
    private var isCommitting = false
    private var commitLimit: CommitLimitMachine = CommitLimitMachine()
    private var revocation: (numbers: [Int32], deadline: LoopInstant)?
    private var isLeaving: Bool = false
    private var turn = 0
    private var wasAssigned: Bool = false

    private var handle: OpaquePointer { unsafe topics.client.handle }
    private var errors: KafkaErrors { topics.client.errors }
    private var rejoins: KafkaRejoinWatch { topics.client.rejoins }

    init(_ topics: KafkaTopics, observer: KafkaTopics, topic: String, inFlightMax: Int, wakeup: Wakeup) {
        self.topics = topics
        self.observer = observer
        self.topic = topic
        self.inFlightMax = inFlightMax
        self.wakeup = wakeup
        unsafe groupQueue = unsafe rd_kafka_queue_get_consumer(topics.client.handle)
        unsafe watch(groupQueue)
        let list = KafkaPartitionList(topic, partitions: [-1])
        report(withExtendedLifetime(list) { unsafe rd_kafka_subscribe(handle, list.pointer) })
    }

    var isBusy: Bool { false }

    var saturatedPartitions: Int { partitions.values.count { $0.window.inFlight >= inFlightMax } }

    func acknowledge(_ positions: [BrokerPosition]) {
        for position in positions { partitions[position.partition]?.window.acknowledge(position.offset) }
    }

    func postpone(_ position: BrokerPosition, byMs delayMs: Int) {
        preconditionFailure("Kafka cannot take a message back")
    }

    func handOver() {
        if let (numbers, _) = revocation.take() { revoke(numbers) }
    }

    func poll(limit: Int) -> [GroupEvent] {
        while serveGroupEvent(waitMs: 0) {}
        if let (numbers, deadline) = revocation, deadline < .now() || !hasInFlight(numbers) { handOver() }
        if limit > 0, revocation == nil { take(limit) }
        if isCommitDue {
            nextCommitAt = LoopInstant.now().advanced(byMs: Self.commitIntervalMs)
            isCommitting = unsafe commit(
                replyingTo: groupQueue, pendingMax: commitLimit.pendingMax(at: .now()))
        }
        defer { events = [] }
        return events
    }

    func leave() {
        let hasJoined = hasMemberID
        isLeaving = true
        // A commit fails during a rejoin, which lasts until the other members have handed over.
        let joinDeadline = LoopInstant.now().advanced(byMs: GroupOptions.handoverMs + Self.commitDelayMs)
        while rejoins.isJoining || rejoins.mayJoinSoon, !uncommitted(pendingMax: commitLimit.safeMax).isEmpty,
            .now() < joinDeadline
        {
            serveGroupEvent(waitMs: 20)
        }
        handOver()
        commitAndWait()
        if let error = unsafe rd_kafka_consumer_close_queue(handle, groupQueue) {
            unsafe rd_kafka_error_destroy(error)
        }
        let deadline = LoopInstant.now().advanced(byMs: Int(Self.leaveTimeoutMs))
        while unsafe rd_kafka_consumer_closed(handle) == 0, LoopInstant.now() < deadline {
            serveGroupEvent(waitMs: 20)
        }
        partitions = [:]
        unsafe rd_kafka_queue_cb_event_enable(groupQueue, nil, nil)
        unsafe rd_kafka_queue_destroy(groupQueue)
        // Before 2.3, librdkafka aborts when it destroys a member that has joined but has had no assignment
        // (its issue 4312). Such a handle is closed, and stays allocated.
        if hasJoined, !wasAssigned, rd_kafka_version() < 0x0203_0000 {
            _ = unsafe Unmanaged.passRetained(topics.client)
        }
    }

    private var hasMemberID: Bool {
        guard let id = unsafe rd_kafka_memberid(handle) else { return false }
        defer { unsafe rd_kafka_mem_free(handle, id) }
        return unsafe id.pointee != 0
    }

    // MARK: Messages

    /// Takes messages from the partitions in turn, so that none starves.
    private func take(_ limit: Int) {
        var open = partitions.values.sorted { $0.number < $1.number }
        var messages: [BrokerMessage] = []
        while messages.count < limit, !open.isEmpty {
            turn = (turn + 1) % open.count
            let partition = open[turn]
            let share = max(1, (limit - messages.count) / open.count)
            let goal = messages.count + min(share, inFlightMax - partition.window.inFlight)
            var hasMore = messages.count < goal
            var isFirst = true
            while hasMore, messages.count < goal {
                hasMore = takeOne(from: partition, isFirst: isFirst, into: &messages)
                isFirst = false
            }
            if !hasMore { open.remove(at: turn) }
        }
        if !messages.isEmpty { events.append(.messages(messages)) }
    }

    /// False if the partition's queue is empty.
    private func takeOne(
        from partition: Partition, isFirst: Bool, into messages: inout [BrokerMessage]
    ) -> Bool {
        guard let message = unsafe rd_kafka_consume_queue(partition.queue, 0) else { return false }
        defer { unsafe rd_kafka_message_destroy(message) }
        let (code, offset) = unsafe (message.pointee.err, message.pointee.offset)
        let isEnd = code == RD_KAFKA_RESP_ERR__PARTITION_EOF
        guard code == RD_KAFKA_RESP_ERR_NO_ERROR || isEnd else {
            unsafe report(code, String(cString: rd_kafka_message_errstr(message)))
            return true
        }
        if isFirst, !isEnd, rewindIfRecreated(partition) {
            messages.removeAll { $0.position.partition == partition.number }
            return true
        }
        if let expected = partition.window.expected, offset != expected {
            if offset < expected { messages.removeAll { $0.position.partition == partition.number } }
            explainJump(of: partition, from: expected, to: offset)
        }
        if isEnd {
            partition.window.reach(end: offset)
            return takeOne(from: partition, isFirst: isFirst, into: &messages)
        }
        if case .deliver(let isRedelivered) = partition.window.receive(offset) {
            unsafe messages.append(BrokerMessage(message, isRedelivered: isRedelivered))
        }
        return true
    }

    /// A recreated topic that has refilled past the old offset is not out of range, so librdkafka would skip
    /// its first messages. Kafka deletes a topic's committed offsets with it, which reveals the change.
    private func rewindIfRecreated(_ partition: Partition) -> Bool {
        defer { partition.activeAt = .now() }
        guard partition.committed != nil, partition.activeAt.milliseconds(to: .now()) > Self.idleMs,
            let stored = try? observer.checkpoints(of: topic, [partition.number]),
            stored[partition.number] == nil
        else { return false }
        let list = KafkaPartitionList(topic, offsets: [partition.number: Int64(RD_KAFKA_OFFSET_BEGINNING)])
        withExtendedLifetime(list) {
            unsafe report(rd_kafka_seek_partitions(handle, list.pointer, Self.leaveTimeoutMs))
        }
        restart(
            partition, "the topic was recreated, or its committed offset deleted; resuming at its start")
        return true
    }

    private func restart(_ partition: Partition, _ reason: String) {
        (partition.window, partition.committed) = (OffsetWindowMachine(nil), nil)
        events += [
            .failure(.offsetOutOfRange("\(subject(partition)): \(reason)")),
            .revoked([partition.number]), .assigned([partition.number]),
        ]
    }

    private func subject(_ partition: Partition) -> String {
        "\(errors.place), topic \(topic), partition \(partition.number)"
    }

    /// librdkafka silently moves to the oldest message when the group's offset no longer exists.
    private func explainJump(of partition: Partition, from expected: Int64, to offset: Int64) {
        if offset < expected {
            let reason = "offset \(expected) no longer exists, because the topic was recreated or truncated"
            return restart(partition, "\(reason); resuming at \(offset)")
        }
        // Transaction markers leave gaps too, but above the start of the log.
        var (start, end): (Int64, Int64) = (0, 0)
        unsafe rd_kafka_get_watermark_offsets(handle, topic, partition.number, &start, &end)
        guard start > expected else { return }
        let reason = "offsets \(expected) to \(start - 1) were deleted before they were consumed"
        events.append(
            .failure(.offsetOutOfRange("\(subject(partition)): \(reason); raise the topic's retention")))
    }

    // MARK: Group events

    @discardableResult
    private func serveGroupEvent(waitMs: Int32) -> Bool {
        guard let event = unsafe rd_kafka_queue_poll(groupQueue, waitMs) else { return false }
        defer { unsafe rd_kafka_event_destroy(event) }
        let code = unsafe rd_kafka_event_error(event)
        switch unsafe rd_kafka_event_type(event) {
        case RD_KAFKA_EVENT_REBALANCE:
            let list = unsafe KafkaPartitionList(copying: rd_kafka_event_topic_partition_list(event))
            let numbers = list.entries.map(\.partition).sorted()
            rejoins.joined()
            handOver()
            if code == RD_KAFKA_RESP_ERR__ASSIGN_PARTITIONS { assign(numbers) } else { release(numbers) }
        case RD_KAFKA_EVENT_OFFSET_COMMIT:
            isCommitting = false
            unsafe noteCommit(event)
        case RD_KAFKA_EVENT_ERROR:
            let text = unsafe String(cString: rd_kafka_event_error_string(event))
            errors.note(code, text)
            report(code, text)
        default: break
        }
        return true
    }

    private var isCooperative: Bool {
        unsafe rd_kafka_rebalance_protocol(handle).map { unsafe String(cString: $0) } == "COOPERATIVE"
    }

    private func assign(_ numbers: [Int32]) {
        wasAssigned = true
        // Commit now: commits were suspended during the rejoin, and another rejoin may follow at once.
        commitAndWait()
        // Without the checkpoints, librdkafka finds the offsets itself, and more messages are redelivered.
        let checkpoints = numbers.isEmpty ? [:] : (try? topics.checkpoints(of: topic, numbers)) ?? [:]
        var offsets: [Int32: Int64] = [:]
        for number in numbers {
            offsets[number] = checkpoints[number]?.offset ?? Int64(RD_KAFKA_OFFSET_STORED)
            partitions[number] = nil
            guard let queue = unsafe rd_kafka_queue_get_partition(handle, topic, number) else {
                preconditionFailure("a consumer has a queue for every partition")
            }
            // This must precede the assignment, or the first messages reach the group's queue.
            unsafe rd_kafka_queue_forward(queue, nil)
            unsafe watch(queue)
            partitions[number] = unsafe Partition(number, queue: queue, checkpoint: checkpoints[number])
        }
        let list = KafkaPartitionList(topic, offsets: offsets)
        defer { withExtendedLifetime(list) {} }
        if isCooperative {
            unsafe report(rd_kafka_incremental_assign(handle, list.pointer))
        } else {
            unsafe report(rd_kafka_assign(handle, list.pointer))
        }
        if !numbers.isEmpty { events.append(.assigned(numbers)) }
    }

    private var isAssignmentLost: Bool { unsafe rd_kafka_assignment_lost(handle) != 0 }

    private func hasInFlight(_ numbers: [Int32]) -> Bool {
        numbers.contains { partitions[$0]?.window.inFlight ?? 0 > 0 }
    }

    /// Starts a revocation.
    private func release(_ numbers: [Int32]) {
        guard !isLeaving, !isAssignmentLost, hasInFlight(numbers) else { return revoke(numbers) }
        revocation = (numbers, LoopInstant.now().advanced(byMs: GroupOptions.handoverMs))
        events.append(.revoking(numbers))
    }

    private func revoke(_ numbers: [Int32]) {
        if !isAssignmentLost { commitAndWait() }
        // A member rejoins right after a revocation.
        nextCommitAt = LoopInstant.now().advanced(byMs: Self.commitDelayMs)
        for number in numbers { partitions[number] = nil }
        let list = KafkaPartitionList(topic, partitions: numbers)
        defer { withExtendedLifetime(list) {} }
        if isCooperative {
            unsafe report(rd_kafka_incremental_unassign(handle, list.pointer))
        } else {
            unsafe report(rd_kafka_assign(handle, nil))
        }
        if !numbers.isEmpty { events.append(.revoked(numbers)) }
    }

    // MARK: Commits

    private var isCommitDue: Bool {
        let dueAt = nextCommitAt.advanced(byMs: rejoins.mayJoinSoon ? Self.commitDelayMs : 0)
        return !isCommitting && !rejoins.isJoining && dueAt < .now()
    }

    private func uncommitted(pendingMax: Int) -> [Int32: OffsetCheckpoint] {
        partitions.compactMapValues { partition in
            let checkpoint = partition.window.checkpoint.map {
                OffsetCheckpoint(next: $0.next, pending: $0.pending, limit: pendingMax)
            }
            return checkpoint == partition.committed ? nil : checkpoint
        }
    }

    /// Whether a commit was sent. Its result arrives on `queue`.
    private func commit(replyingTo queue: OpaquePointer?, pendingMax: Int) -> Bool {
        let checkpoints = uncommitted(pendingMax: pendingMax)
        guard !checkpoints.isEmpty else { return false }
        let list = KafkaPartitionList(topic, checkpoints: checkpoints)
        defer { withExtendedLifetime(list) {} }
        return unsafe rd_kafka_commit_queue(handle, list.pointer, queue, nil, nil)
            == RD_KAFKA_RESP_ERR_NO_ERROR
    }

    private func commitAndWait() {
        let queue = unsafe rd_kafka_queue_new(handle)
        defer { unsafe rd_kafka_queue_destroy(queue) }
        guard unsafe commit(replyingTo: queue, pendingMax: commitLimit.safeMax),
            let event = unsafe rd_kafka_queue_poll(queue, Self.leaveTimeoutMs)
        else {
            return
        }
        unsafe noteCommit(event)
        unsafe rd_kafka_event_destroy(event)
    }

    /// Records what the broker stored. Whatever it did not store goes into the next commit.
    private func noteCommit(_ event: OpaquePointer) {
        let code = unsafe rd_kafka_event_error(event)
        var codes = [code]
        var longestRefused = 0
        if let list = unsafe rd_kafka_event_topic_partition_list(event) {
            let entries = unsafe KafkaPartitionList(copying: list).entries
            // The event's error, if it has one, applies to every partition.
            if code == RD_KAFKA_RESP_ERR_NO_ERROR { codes = entries.map(\.error) }
            for entry in entries {
                let checkpoint = OffsetCheckpoint(offset: entry.offset, metadata: entry.metadata)
                if code == RD_KAFKA_RESP_ERR_NO_ERROR, entry.error == RD_KAFKA_RESP_ERR_NO_ERROR {
                    partitions[entry.partition]?.committed = checkpoint
                    commitLimit.accept(count: checkpoint.pending.count)
                } else {
                    longestRefused = max(longestRefused, checkpoint.pending.count)
                }
            }
        }
        if codes.contains(RD_KAFKA_RESP_ERR_OFFSET_METADATA_TOO_LARGE),
            commitLimit.refuse(count: longestRefused, at: .now())
        {
            return
        }
        let routine = [
            RD_KAFKA_RESP_ERR_NO_ERROR, RD_KAFKA_RESP_ERR_REBALANCE_IN_PROGRESS,
            RD_KAFKA_RESP_ERR_ILLEGAL_GENERATION, RD_KAFKA_RESP_ERR__ASSIGNMENT_LOST,
        ]
        if let code = codes.first(where: { !routine.contains($0) }) { report(code) }
    }

    // MARK: Helpers

    private func watch(_ queue: OpaquePointer) {
        unsafe rd_kafka_queue_cb_event_enable(
            queue,
            { _, context in
                if let context = unsafe context {
                    unsafe Unmanaged<Wakeup>.fromOpaque(context).takeUnretainedValue().signal()
                }
            }, unsafe Unmanaged.passUnretained(wakeup).toOpaque())
    }

    private func report(_ code: rd_kafka_resp_err_t, _ detail: String? = nil) {
        guard code != RD_KAFKA_RESP_ERR_NO_ERROR else { return }
        events.append(.failure(errors.error(code, topic: topic, needs: .read, detail: detail)))
    }

    private func report(_ error: OpaquePointer?) {
        guard let error = unsafe error else { return }
        unsafe report(rd_kafka_error_code(error), String(cString: rd_kafka_error_string(error)))
        unsafe rd_kafka_error_destroy(error)
    }
}

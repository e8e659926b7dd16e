import MocraBrokers
import MocraEngine
import MocraFastPath

/// Decides how many of a broker's tasks a node holds, and which of them go to their runs. The rest of the
/// backlog stays in the broker, for any node.
struct BrokerIntakeMachine: Sendable {
    /// The time on both clocks. Start times are on the wall clock.
    struct Time: Sendable {
        let loop: LoopInstant
        let wall: WallClockInstant
    }

    /// A batch to publish to the topic. Once it is stored, the caller releases its tasks. If that fails, the
    /// caller passes them to `restore`.
    struct Deferral: Sendable {
        let tasks: [BrokerTask]
        let record: BrokerRecord
    }

    /// An unbroken series of batches that a stream has refused.
    private struct Refusals: Sendable {
        let since: LoopInstant
        var last: LoopInstant
        var count: Int = 0

        /// The series ends 15 s after its last refusal, since this node may have no task left to try.
        func isOver(at now: LoopInstant) -> Bool { last.milliseconds(to: now) > 15_000 }
        var blocksStream: Bool { since.milliseconds(to: last) >= 2_000 }
    }

    /// The unfinished tasks at which the node stops reading.
    static let capacity: (tasks: Int, bytes: Int) = (10_000, 32 << 20)
    /// The node also stops reading at this size of parked batches. It parks deferred batches in memory if the
    /// broker cannot postpone them.
    private static let parkedBytesMax: Int = 256 << 20
    /// The minimum share of a batch that each host may fill, however many hosts wait.
    private static let shareMin: Int = 4
    /// A scheduled task goes to its run this long before its time.
    private static let leadMs: Int64 = 10_000

    var messages: HeldMessagesMachine = HeldMessagesMachine()
    private let canPostpone: Bool
    private var hosts: [BrokerTask.Host: HostIntakeMachine] = [:]
    /// The hosts with waiting tasks, and those with deferred batches.
    private var waitingHosts: [NodeStreams.Name: Set<BrokerTask.Host.Kind>] = [:]
    private var deferringHosts: Set<BrokerTask.Host> = []
    private var load: (tasks: Int, bytes: Int) = (0, 0)
    private var parkedBytes: Int = 0
    private var refusals: [NodeStreams.Name: Refusals] = [:]
    /// The tasks in the deferred batches that this node holds, or has seen lately.
    private(set) var deferredCount: Int = 0
    private var batchCount: Int = 0

    init(canPostpone: Bool) { self.canPostpone = canPostpone }

    var isFull: Bool {
        load.tasks >= Self.capacity.tasks || load.bytes >= Self.capacity.bytes
            || parkedBytes >= Self.parkedBytesMax
    }

    var waitingStreams: [NodeStreams.Name] { Array(waitingHosts.keys) }

    private var hasRoom: Bool { 2 * load.tasks < Self.capacity.tasks && 2 * load.bytes < Self.capacity.bytes }

    /// The longest delay of a batch. It keeps the broker's traffic under about 4 batches and 700 tasks a
    /// second, and lets a host that has become fast get its backlog soon.
    private var delayMsMax: Int { max(5_000, batchCount * 300, deferredCount * 3 / 2) }

    // MARK: Messages

    /// Takes a message. Returns a delay in milliseconds if it is a batch that must go back to the broker.
    ///
    /// - Parameter wasParked: Whether it comes from `advance`. Its tasks are then always queued.
    mutating func receive(_ content: StreamMessage, wasParked: Bool, at now: Time) -> Int? {
        let tasks = content.tasks.map {
            BrokerTask($0.task, source: $0.source, of: content, number: messages.nextNumber)
        }
        if content.isBatch, !wasParked, let first = tasks.min(by: { $0.order.timeMs < $1.order.timeMs }) {
            for kind in [first.host.kind, .scheduled, .blocked] where canPostpone {
                change(BrokerTask.Host(stream: content.stream, kind: kind)) {
                    $0.returned($0.order(of: first), content.message.position)
                }
            }
            let host = queue(of: first, at: now)
            let order = (hosts[host] ?? HostIntakeMachine(host.kind)).order(of: first)
            if host.kind.isMixed || content.isDeferred && hosts[host]?.wants(order, at: now.loop) == false {
                return hold(content, order, for: host, at: now)
            }
        }
        messages.add(content.message, isBatch: content.isBatch, taskCount: tasks.count)
        restore(tasks, at: now)
        return nil
    }

    private mutating func hold(
        _ content: StreamMessage, _ order: BrokerTask.Order, for host: BrokerTask.Host, at now: Time
    ) -> Int? {
        var batch = HostIntakeMachine.Batch(
            position: content.message.position, order: order, taskCount: content.tasks.count)
        var scheduledMs: Int?
        if !canPostpone {
            batch.parked = content.message
            parkedBytes += content.message.record.value.count
        } else if host.kind == .scheduled {
            let waitMs = Int(order.timeMs - now.wall.milliseconds - Self.leadMs / 2)
            scheduledMs = min(waitMs, HostIntakeMachine.postponeMsMax)
            batch.expiresAt = scheduledMs.map { now.loop.advanced(byMs: $0) }
        }
        let delayMs = change(host) { [delayMsMax] in $0.hold(batch, delayMsMax: delayMsMax, at: now.loop) }
        return canPostpone ? scheduledMs ?? delayMs : nil
    }

    /// Moves the tasks that are due, or no longer blocked, to their hosts. Returns the parked batches whose
    /// turn has come, which must be received again.
    mutating func advance(to now: Time) -> [BrokerMessage] {
        refusals = refusals.filter { !$0.value.isOver(at: now.loop) }
        let dueMs = now.wall.milliseconds + Self.leadMs
        for (stream, kinds) in waitingHosts {
            var due: [BrokerTask] = []
            if kinds.contains(.scheduled) {
                due = change(BrokerTask.Host(stream: stream, kind: .scheduled)) { $0.takeDue(timeMs: dueMs) }
            }
            if kinds.contains(.blocked), !isBlocked(stream) {
                due += change(BrokerTask.Host(stream: stream, kind: .blocked)) {
                    $0.takeWaiting { _ in true }
                }
            }
            for task in due { change(queue(of: task, at: now)) { $0.add(task, at: now.loop) } }
        }
        guard canPostpone else { return unpark(dueMs: dueMs, at: now.loop) }
        for host in deferringHosts {
            change(host) { $0.removeBatches { $0.expiresAt.map { $0 < now.loop } ?? false } }
        }
        return []
    }

    private mutating func unpark(dueMs: Int64, at now: LoopInstant) -> [BrokerMessage] {
        var wanted: [BrokerMessage] = []
        for host in deferringHosts where !isBlocked(host.stream) {
            let mayJoin = hasRoom && wanted.isEmpty
            wanted += change(host) { [hasRoom] machine -> [HostIntakeMachine.Batch] in
                let order = machine.batches[0].order
                let isWanted =
                    switch host.kind {
                    case .scheduled: order.timeMs <= dueMs
                    case .blocked: hasRoom
                    case .site, .irregular: machine.wants(order, at: now)
                    }
                return isWanted ? [machine.removeFirstBatch()] : mayJoin ? machine.removeSmallBatches() : []
            }.compactMap(\.parked)
        }
        for message in wanted { parkedBytes -= message.record.value.count }
        return wanted
    }

    /// Removes the waiting tasks and the parked batches of these partitions, and the waiting tasks whose
    /// messages the node no longer holds. Returns the tasks.
    mutating func giveUp(_ partitions: Set<Int32>) -> [BrokerTask] {
        for host in deferringHosts {
            for batch in change(host, { $0.removeBatches { partitions.contains($0.position.partition) } }) {
                parkedBytes -= batch.parked?.record.value.count ?? 0
            }
        }
        var taken: [BrokerTask] = []
        for host in hostsWithWaitingTasks {
            taken += change(host) { [messages] machine in
                machine.takeWaiting {
                    messages[$0.message].map { partitions.contains($0.position.partition) } ?? true
                }
            }
        }
        count(taken, by: -1)
        return taken
    }

    // MARK: Tasks

    /// The next batch for a stream's run. The caller must later pass each task to `left` or `refused`.
    mutating func take(for stream: NodeStreams.Name, limit: Int, at now: LoopInstant) -> [BrokerTask] {
        var batch: [BrokerTask] = []
        let kinds = waitingHosts[stream] ?? []
        // If the first hosts filled the batch, the others would seem slow, and their tasks would be deferred.
        let share = max(Self.shareMin, limit / max(1, kinds.count))
        for kind in kinds where batch.count < limit {
            let free = min(share, limit - batch.count)
            batch += change(BrokerTask.Host(stream: stream, kind: kind)) { $0.take(limit: free, at: now) }
        }
        return batch
    }

    /// Call it when tasks from `take` have ended (`haveEnded`), were withdrawn or could not be stored.
    mutating func left(_ tasks: [BrokerTask], haveEnded: Bool, at now: LoopInstant) {
        for task in tasks { change(task.host) { $0.left(hasEnded: haveEnded, at: now) } }
        count(tasks, by: -1)
    }

    /// Queues tasks that are currently neither waiting nor taken. Skips those whose message is no longer
    /// held.
    mutating func restore(_ tasks: [BrokerTask], at now: Time) {
        let held = tasks.filter { messages[$0.message] != nil }
        for task in held { change(queue(of: task, at: now)) { $0.add(task, at: now.loop) } }
        count(held, by: 1)
    }

    /// Ends the stream's series of refusals. Call it when the stream has stored a task.
    mutating func accepted(by stream: NodeStreams.Name) { refusals[stream] = nil }

    /// Queues tasks again that the run has refused. Their most frequent host may be the only cause, so it
    /// pauses for a second. Repeated refusals block the whole stream.
    mutating func refused(_ tasks: [BrokerTask], by stream: NodeStreams.Name, at now: Time) {
        var series = refusals[stream] ?? Refusals(since: now.loop, last: now.loop)
        (series.last, series.count) = (now.loop, series.count + 1)
        refusals[stream] = series
        left(tasks, haveEnded: false, at: now.loop)
        restore(tasks, at: now)
        guard !series.blocksStream else { return block(stream, probe: series.count, at: now.loop) }
        let counts = Dictionary(tasks.map { ($0.host, 1) }, uniquingKeysWith: +)
        guard counts.count > 1, let host = counts.max(by: { $0.value < $1.value })?.key else { return }
        change(host) { $0.rest(until: now.loop.advanced(byMs: 1_000)) }
    }

    /// Collects a stream's waiting tasks so that they can be deferred together. One is tried again.
    private mutating func block(_ stream: NodeStreams.Name, probe: Int, at now: LoopInstant) {
        let blocked = BrokerTask.Host(stream: stream, kind: .blocked)
        for case .site(let hash) in waitingHosts[stream] ?? [] {
            let tasks = change(BrokerTask.Host(stream: stream, kind: .site(hash))) {
                $0.takeWaiting { _ in true }
            }
            change(blocked) { for task in tasks { $0.add(task, at: now) } }
        }
        guard let task = change(blocked, { $0.takeOne(number: probe) }) else { return }
        change(task.host) { $0.add(task, at: now) }
    }

    // MARK: Deferring

    /// Removes the tasks that their hosts will not reach soon.
    mutating func takeExcess(at now: LoopInstant) -> [Deferral] {
        var deferrals: [Deferral] = []
        for host in hostsWithWaitingTasks {
            // A blocked stream's tasks are deferred only when the node is short of capacity.
            if host.kind == .blocked, hasRoom { continue }
            let excess = change(host) { [messages] machine in
                machine.takeExcess(at: now) { task in
                    messages[task.message].flatMap { $0.key == nil ? nil : $0.position.partition } ?? -1
                }
            }
            for tasks in excess {
                count(tasks, by: -1)
                deferrals.append(deferral(of: tasks, isForHost: !host.kind.isMixed))
            }
        }
        return deferrals
    }

    /// The batch keeps the key of its first task, and so the partition that its producer chose for the host.
    ///
    /// - Parameter isForHost: Whether its tasks are of one host, and wait until that can use them.
    func deferral(of tasks: [BrokerTask], isForHost: Bool) -> Deferral {
        let source = messages[tasks[0].message]
        var record = BrokerRecord(
            key: source?.key, value: StreamMessage.encode(tasks.map(\.task), of: tasks[0].host.stream))
        if source?.key != nil, !canPostpone { record.partition = source?.position.partition }
        if isForHost { record.headers[StreamMessage.deferredHeader] = String(tasks[0].order.timeMs) }
        return Deferral(tasks: tasks, record: record)
    }

    // MARK: Helpers

    private var hostsWithWaitingTasks: [BrokerTask.Host] {
        waitingHosts.flatMap { stream, kinds in kinds.map { BrokerTask.Host(stream: stream, kind: $0) } }
    }

    private func isBlocked(_ stream: NodeStreams.Name) -> Bool {
        !refusals.isEmpty && refusals[stream]?.blocksStream == true
    }

    private func queue(of task: BrokerTask, at now: Time) -> BrokerTask.Host {
        guard task.host.kind != .irregular else { return task.host }
        let waitMs = task.task.notBefore.map { $0.milliseconds - now.wall.milliseconds } ?? 0
        if waitMs > Self.leadMs, waitMs <= StreamTask.waitMsMax {
            return BrokerTask.Host(stream: task.host.stream, kind: .scheduled)
        }
        return isBlocked(task.host.stream)
            ? BrokerTask.Host(stream: task.host.stream, kind: .blocked) : task.host
    }

    private mutating func count(_ tasks: [BrokerTask], by sign: Int) {
        load.tasks += sign * tasks.count
        for task in tasks { load.bytes += sign * task.byteCount }
    }

    /// Every change of a host goes through here, which keeps the sets of hosts and the counts up to date.
    @discardableResult
    private mutating func change<Value>(_ host: BrokerTask.Host, _ body: (inout HostIntakeMachine) -> Value)
        -> Value
    {
        var machine = hosts.removeValue(forKey: host) ?? HostIntakeMachine(host.kind)
        let (hadWaiting, hadBatches) = (!machine.waiting.isEmpty, !machine.batches.isEmpty)
        let before = (batches: machine.batches.count, tasks: machine.deferredCount)
        let value = body(&machine)
        batchCount += machine.batches.count - before.batches
        deferredCount += machine.deferredCount - before.tasks
        if hadWaiting, machine.waiting.isEmpty {
            waitingHosts[host.stream]?.remove(host.kind)
            if waitingHosts[host.stream]?.isEmpty == true { waitingHosts[host.stream] = nil }
        } else if !hadWaiting, !machine.waiting.isEmpty {
            waitingHosts[host.stream, default: []].insert(host.kind)
        }
        if hadBatches == machine.batches.isEmpty {
            if hadBatches { deferringHosts.remove(host) } else { deferringHosts.insert(host) }
        }
        if !machine.isEmpty { hosts[host] = machine }
        return value
    }
}

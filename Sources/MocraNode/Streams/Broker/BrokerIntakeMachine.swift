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

    /// A batch for the topic. Its tasks are then released, or else `restore`d.
    struct Deferral: Sendable {
        let tasks: [BrokerTask]
        let record: BrokerRecord
    }

    /// The unfinished tasks at which the node stops reading.
    static let capacity: (tasks: Int, bytes: Int) = (10_000, 32 << 20)
    /// The same for the deferred batches that it holds, on a broker that cannot take them back.
    private static let parkedBytesMax: Int = 256 << 20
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

    init(canPostpone: Bool) { self.canPostpone = canPostpone }

    var isFull: Bool {
        load.tasks >= Self.capacity.tasks || load.bytes >= Self.capacity.bytes
            || parkedBytes >= Self.parkedBytesMax
    }

    var waitingStreams: [NodeStreams.Name] { Array(waitingHosts.keys) }

    /// The tasks in the deferred batches that this node holds, or has seen lately.
    var deferredCount: Int {
        deferringHosts.reduce(0) { sum, host in hosts[host]?.batches.reduce(sum) { $0 + $1.taskCount } ?? sum
        }
    }

    // MARK: Messages

    /// Takes a message. Returns a delay in milliseconds if it is a batch that must go back to the broker.
    mutating func receive(_ content: StreamMessage, at now: Time) -> Int? {
        let tasks = content.tasks.map {
            BrokerTask($0.task, source: $0.source, of: content, number: messages.nextNumber)
        }
        if content.isBatch, let first = tasks.min(by: { $0.order.timeMs < $1.order.timeMs }) {
            let (host, position) = (queue(of: first, at: now), content.message.position)
            change(host) { $0.removeBatches { $0.position == position && $0.parked == nil } }
            let order = (hosts[host] ?? HostIntakeMachine(host.kind)).order(of: first)
            if host.kind == .scheduled
                || content.isDeferred && hosts[host]?.wants(order, at: now.loop) == false
            {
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
        let delayMs = change(host) { $0.hold(batch, at: now.loop) }
        return canPostpone ? scheduledMs ?? delayMs : nil
    }

    /// Moves the scheduled tasks that are due to their hosts. Returns the parked batches whose turn has come,
    /// which must be received again.
    mutating func advance(to now: Time) -> [BrokerMessage] {
        let dueMs = now.wall.milliseconds + Self.leadMs
        for (stream, kinds) in waitingHosts where kinds.contains(.scheduled) {
            let due = change(BrokerTask.Host(stream: stream, kind: .scheduled)) { $0.takeDue(timeMs: dueMs) }
            for task in due { change(task.host) { $0.add(task, at: now.loop) } }
        }
        var wanted: [BrokerMessage] = []
        for host in deferringHosts {
            let removed = change(host) { machine -> [HostIntakeMachine.Batch] in
                machine.removeBatches { $0.expiresAt.map { $0 < now.loop } ?? false }
                guard let first = machine.batches.first, first.parked != nil,
                    host.kind == .scheduled
                        ? first.order.timeMs <= dueMs : machine.wants(first.order, at: now.loop)
                else { return [] }
                return machine.removeBatches { $0.position == first.position }
            }
            wanted += removed.compactMap(\.parked)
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

    /// The next batch for a stream's run. Each of its tasks must reach `left`.
    mutating func take(for stream: NodeStreams.Name, limit: Int, at now: LoopInstant) -> [BrokerTask] {
        var batch: [BrokerTask] = []
        for kind in waitingHosts[stream] ?? [] where batch.count < limit {
            let free = limit - batch.count
            batch += change(BrokerTask.Host(stream: stream, kind: kind)) { $0.take(limit: free, at: now) }
        }
        return batch
    }

    /// Tasks from `take` have ended, or else were withdrawn or not stored.
    mutating func left(_ tasks: [BrokerTask], haveEnded: Bool, at now: LoopInstant) {
        for task in tasks { change(task.host) { $0.left(hasEnded: haveEnded, at: now) } }
        count(tasks, by: -1)
    }

    /// Lets tasks wait that are neither waiting nor taken.
    mutating func restore(_ tasks: [BrokerTask], at now: Time) {
        let held = tasks.filter { messages[$0.message] != nil }
        for task in held { change(queue(of: task, at: now)) { $0.add(task, at: now.loop) } }
        count(held, by: 1)
    }

    /// The run has refused a batch as a whole, perhaps only because of its largest host.
    mutating func refused(_ tasks: [BrokerTask], at now: Time) {
        left(tasks, haveEnded: false, at: now.loop)
        restore(tasks, at: now)
        let counts = Dictionary(tasks.map { ($0.host, 1) }, uniquingKeysWith: +)
        guard counts.count > 1, let host = counts.max(by: { $0.value < $1.value })?.key else { return }
        change(host) { $0.rest(until: now.loop.advanced(byMs: 1_000)) }
    }

    // MARK: Deferring

    /// Removes the tasks that their hosts will not reach soon.
    mutating func takeExcess(at now: LoopInstant) -> [Deferral] {
        var deferrals: [Deferral] = []
        for host in hostsWithWaitingTasks {
            for tasks in change(host, { $0.takeExcess(at: now) }) {
                count(tasks, by: -1)
                deferrals.append(deferral(of: tasks, isForHost: host.kind != .scheduled))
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

    private func queue(of task: BrokerTask, at now: Time) -> BrokerTask.Host {
        guard let start = task.task.notBefore, task.host.kind != .irregular,
            case let waitMs = start.milliseconds - now.wall.milliseconds, waitMs > Self.leadMs,
            waitMs <= StreamTask.waitMsMax
        else { return task.host }
        return BrokerTask.Host(stream: task.host.stream, kind: .scheduled)
    }

    private mutating func count(_ tasks: [BrokerTask], by sign: Int) {
        load.tasks += sign * tasks.count
        for task in tasks { load.bytes += sign * task.byteCount }
    }

    /// The one place that changes a host, because it keeps the sets of hosts.
    @discardableResult
    private mutating func change<Value>(_ host: BrokerTask.Host, _ body: (inout HostIntakeMachine) -> Value)
        -> Value
    {
        var machine = hosts.removeValue(forKey: host) ?? HostIntakeMachine(host.kind)
        let (hadWaiting, hadBatches) = (!machine.waiting.isEmpty, !machine.batches.isEmpty)
        let value = body(&machine)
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

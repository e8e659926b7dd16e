// What a queue should do, as plainly as it can be said: arrays, sums made anew each time, no shared storage.
// Must not use any part of the queue but the words that it answers with.

import MocraMessaging

/// The naive twin of `QueueMachine`.
struct QueueModel {
    struct Entry: Equatable {
        var number: Int
        var bytes: Int
    }

    let limits: QueueLimits
    private(set) var lanes: [[Entry]]
    private(set) var isClosed = false
    private(set) var isPressured = false
    private(set) var statistics = QueueStatistics()
    /// Elements taken out since the start: which turn it is.
    private var turn = 0

    init(_ limits: QueueLimits) {
        self.limits = limits
        lanes = Array(repeating: [], count: limits.lanes)
    }

    var count: Int { lanes.reduce(0) { $0 + $1.count } }
    var bytes: Int { lanes.reduce(0) { $0 + $1.reduce(0) { $0 + $1.bytes } } }

    mutating func add(_ entry: Entry, lane: Int) -> QueueRefusal? {
        if isClosed { return .closed }
        if entry.bytes > limits.bytesMax { return .tooLarge }
        if count + 1 > limits.messagesMax || bytes + entry.bytes > limits.bytesMax { return .full }
        lanes[lane].append(entry)
        statistics.sentCount += 1
        statistics.depthMessagesMax = max(statistics.depthMessagesMax, count)
        statistics.depthBytesMax = max(statistics.depthBytesMax, bytes)
        return nil
    }

    /// `room`: how many may be shed.
    mutating func add(
        _ entry: Entry, lane: Int, sheddingAtMost room: Int
    ) -> (refusal: QueueRefusal?, shed: [Entry]) {
        let before = self
        var shed: [Entry] = []
        while true {
            let refusal = add(entry, lane: lane)
            if refusal != .full { return (refusal, shed) }
            let victim = lanes.lastIndex { !$0.isEmpty }
            guard let victim, victim >= lane, shed.count < room else {
                self = before
                return (.full, [])
            }
            shed.append(lanes[victim].removeFirst())
            statistics.shedCount += 1
        }
    }

    mutating func take() -> Entry? {
        guard var lane = lanes.firstIndex(where: { !$0.isEmpty }) else { return nil }
        // Turns are counted from 1; every stride-th is reserved: for lane 1, then 2, … and again from lane 1.
        turn += 1
        if limits.lanes > 1, turn.isMultiple(of: limits.laneStride) {
            let reserved = 1 + (turn / limits.laneStride - 1) % (limits.lanes - 1)
            if !lanes[reserved].isEmpty { lane = reserved }
        }
        statistics.receivedCount += 1
        return lanes[lane].removeFirst()
    }

    mutating func close() {
        isClosed = true
    }

    mutating func updatePressure() -> Bool {
        let messages = Double(count) / Double(limits.messagesMax)
        let load = Double(bytes) / Double(limits.bytesMax)
        let before = isPressured
        if max(messages, load) >= limits.highWatermark { isPressured = true }
        if max(messages, load) <= limits.lowWatermark { isPressured = false }
        if isPressured && !before { statistics.pressuredCount += 1 }
        return isPressured != before
    }
}

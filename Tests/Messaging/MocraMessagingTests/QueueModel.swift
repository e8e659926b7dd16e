// A simple reference queue, built on arrays and recomputed totals. It must share no logic with the real one.

import MocraMessaging

/// The reference model for `QueueMachine`.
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
    /// The number of elements received so far.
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

    /// `room` is the maximum number of elements to shed.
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
        // Turns count from 1. Every `laneStride`-th turn is reserved for lanes 1, 2, … in rotation.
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

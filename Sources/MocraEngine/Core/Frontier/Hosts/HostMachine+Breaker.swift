// Probes a host whose circuit breaker is open, and drains the queues of abandoned and dropped hosts.

import HeapModule
import MocraFastPath

extension HostMachine {
    private static var timeoutsMax: UInt8 { 3 }

    /// Gives up a host of a list after several response timeouts in a row.
    mutating func countTimeout(_ report: HostReport) {
        guard let count = timeouts else { return }
        switch report.sign {
        case .timedOut(var failure), .overloaded(var failure):
            guard failure.kind.isResponseTimeout else { return }
            timeouts = (count + 1) % Self.timeoutsMax
            guard timeouts == 0 else { return }
            failure.message =
                "the host was abandoned after \(Self.timeoutsMax) timeouts in a row: \(failure.message)"
            politeness.abandon(failure, at: report.at)
        case .answered: timeouts = 0
        case .unreachable, .reset, .unclear: break
        }
    }

    /// Chooses the probe after a backoff: moves an untried URL from the far end of an origin's queue to its
    /// front. Returns the origin, which rotates with each backoff.
    ///
    /// Neighbours in a queue were often found together. If one section of a site hangs, or one port is
    /// closed, they would all fail and the whole host would be abandoned. Probing with a single URL would use
    /// up its retries.
    mutating func chooseTrial<Payload>(_ table: RequestTable<Payload>) -> Int? {
        var waiting: [Int] = []
        for index in origins.indices where !waitsForRobots(index) {
            if firstRecord(ofOrigin: index, table) != nil { waiting.append(index) }
        }
        guard !waiting.isEmpty else { return nil }
        let index = waiting[politeness.restCount % waiting.count]
        var passedOver: [QueueRecord] = []
        // Retries join the far end, so any number of them may stand before the last untried URL.
        while var last = origins[index].queue.popMax() {
            guard table.contains(last.id) else { continue }
            if table[last.id].starts == 0 {
                last.priority = .max
                last.sequence = 0
                origins[index].queue.insert(last)
                break
            }
            passedOver.append(last)
        }
        for record in passedOver { origins[index].queue.insert(record) }
        return index
    }

    /// Fails the next URL of an abandoned host, due or not. URLs that are delayed until the abandonment
    /// expires stay queued.
    mutating func nextLost<Payload>(_ failure: FetchFailure, _ table: RequestTable<Payload>) -> Step? {
        while let first = delayed.min, first.notBefore < politeness.lostUntil {
            _ = delayed.popMin()
            guard table.contains(first.record.id) else { continue }
            return .fail(first.record.id, failure, wasTried: table[first.record.id].starts > 0)
        }
        for index in origins.indices {
            guard let first = firstRecord(ofOrigin: index, table) else { continue }
            _ = origins[index].queue.popMin()
            return .fail(first.id, failure, wasTried: table[first.id].starts > 0)
        }
        return nil
    }

    /// Refuses the next URL of a host that an operator has dropped, due or not.
    mutating func nextDropped<Payload>(_ table: RequestTable<Payload>) -> Step? {
        while let first = delayed.min {
            _ = delayed.popMin()
            if table.contains(first.record.id) { return .skip(first.record.id, .withdrawn) }
        }
        for index in origins.indices {
            guard let first = firstRecord(ofOrigin: index, table) else { continue }
            _ = origins[index].queue.popMin()
            return .skip(first.id, .withdrawn)
        }
        return nil
    }

    /// Whether the host has any queued URL, due or delayed.
    mutating func isAnyWaiting<Payload>(_ table: RequestTable<Payload>) -> Bool {
        while let first = delayed.min, !table.contains(first.record.id) { _ = delayed.popMin() }
        return delayed.count > 0 || origins.indices.contains { firstRecord(ofOrigin: $0, table) != nil }
    }

    /// Whether `nextLost` has a URL to fail.
    mutating func isWaitedFor<Payload>(_ table: RequestTable<Payload>) -> Bool {
        while let first = delayed.min, !table.contains(first.record.id) { _ = delayed.popMin() }
        if let first = delayed.min, first.notBefore < politeness.lostUntil { return true }
        return origins.indices.contains { firstRecord(ofOrigin: $0, table) != nil }
    }
}

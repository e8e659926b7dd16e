import ArgumentParser
internal import MocraFastPath

struct OverheadCommand: Benchmark {
    static let configuration = CommandConfiguration(
        commandName: "overhead",
        abstract: "Benchmark a queue that refuses messages, and a loop that is mostly idle.",
        discussion: """
            "refusal" is the time that a full queue of 200,000 elements takes to refuse a message, divided \
            by that of a queue of 64, in the worst of three cases where shedding cannot help. "idle" is the \
            share of one core that the process uses while a loop gets one job every 3 ms.
            """)

    @Flag(help: "Print one JSON object.")
    var json = false
    @OptionGroup var saving: SaveOptions

    func measure() async throws -> Measurements {
        // In the first two cases, the shed elements would exceed `shedMax`. In the third, the message would
        // not fit even after shedding all of them.
        let cases: [Refusal] = [
            Refusal(lane: 0, halves: 6, shedMax: 8), Refusal(lane: 1, halves: 1, shedMax: 8),
            Refusal(lane: 1, halves: 6, shedMax: 1 << 20),
        ]
        let ratios = try cases.map { try $0.seconds(length: 200_000) / $0.seconds(length: 64) }
        let refusal = round(RoundFigures(ratios).high, 2)
        let share = try await Self.idleShare()
        let idle = round(share, 3)
        print(
            json
                ? jsonObject(refusal_ratio: refusal, idle_share: idle)
                : "refusal: \(refusal) ×\nidle: \(idle) of a core")
        let measures = [
            Measure(
                "refusal_ratio", "Refusal in a long queue ÷ a short one", "", .lower,
                [RoundFigures(ratios).high]),
            Measure("idle_share", "CPU of a mostly idle loop", "cores", .lower, [share]),
        ]
        return Measurements(series: [Series("overhead", measures)])
    }

    /// A message that a full queue of two lanes must refuse.
    private struct Refusal {
        let lane: Int
        /// The message's size, in halves of the queue's length.
        let halves: Int
        let shedMax: Int

        /// The fastest of 20 rounds of 100 refusals.
        func seconds(length: Int) throws -> Double {
            let limits = QueueLimits(messagesMax: length + 2, bytesMax: 3 * length, lanes: 2)
            var queue = LocalQueue<Int>(limits, size: { $0 })
            for _ in 0..<length { _ = queue.trySend(1, lane: 1) }
            _ = queue.trySend(2 * length)
            var shed = RingBuffer<Int>(capacity: shedMax)
            var fastest = Double.infinity
            for _ in 0..<20 {
                let started = Usage.now()
                for _ in 0..<100 {
                    guard queue.trySend(halves * length / 2, lane: lane, shedding: &shed) != nil else {
                        throw BenchFailure("a full queue accepted a message")
                    }
                }
                fastest = min(fastest, Usage.now().since(started).seconds)
            }
            return fastest
        }
    }

    private static func idleShare() async throws -> Double {
        let fetcher = try Fetcher(FetchConfiguration(), loops: 1)
        let started = Usage.now()
        for _ in 0..<300 {
            await withCheckedContinuation { continuation in fetcher.loops[0].post { continuation.resume() } }
            try await Task.sleep(for: .milliseconds(3))
        }
        let used = Usage.now().since(started)
        await fetcher.shutdown()
        return (used.userUs + used.systemUs) / 1e6 / used.seconds
    }
}

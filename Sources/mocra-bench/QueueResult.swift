// The results of the queue benchmark, as text and JSON.

internal import MocraEngine

struct QueueResult {
    struct Row {
        var form: QueueBench.Form
        var batch: Int
        var turns: [QueueBench.Turn] = []

        func spread(_ value: (QueueBench.Turn) -> Double) -> RoundFigures {
            RoundFigures(turns.map(value))
        }
    }

    var messages: Int
    var capacity: Int
    var rounds: Int
    var rows: [Row]

    private var isCounted: Bool { AllocationCount.isAvailable }

    var text: String {
        var lines = rows.map { row in
            let name = "\(row.form.rawValue), batch \(row.batch)"
            let ns = row.spread(\.nsPerMessage)
            let allocations = isCounted ? round(row.spread(\.allocationsPerMessage).high, 4) : "not counted"
            return TextTable.left(name + " ", 20)
                + "\(round(ns.median, 1)) ns per message (\(round(ns.low, 1)) to \(round(ns.high, 1))),"
                + " CPU \(round(row.spread(\.cpuNsPerMessage).median, 1)) ns,"
                + " allocations \(allocations) at most,"
                + " waits \(round(row.spread { Double($0.waits) }.median, 0))"
        }
        lines.append(
            "\(rounds) rounds of \(messages) messages of 500 bytes, capacity \(capacity); median and range")
        return lines.joined(separator: "\n")
    }

    var series: [Series] {
        rows.map { row in
            Series(
                "\(row.form.rawValue), batch \(row.batch)",
                [
                    Measure(
                        "ns_per_message", "Time per message", "ns", .lower, row.turns.map(\.nsPerMessage)),
                    Measure(
                        "cpu_ns_per_message", "CPU per message", "ns", .lower,
                        row.turns.map(\.cpuNsPerMessage)),
                ])
        }
    }

    var json: String {
        let rows: [String] = rows.map { row in
            let ns = row.spread(\.nsPerMessage)
            let allocations = isCounted ? round(row.spread(\.allocationsPerMessage).high, 4) : "null"
            return jsonObject(
                form: row.form.rawValue.quoted, batch: row.batch, ns_per_message: ns.median(3),
                ns_low: round(ns.low, 3), ns_high: round(ns.high, 3),
                cpu_ns_per_message: row.spread(\.cpuNsPerMessage).median(3),
                allocations_per_message_max: allocations, waits: row.spread { Double($0.waits) }.median(0))
        }
        return jsonObject(
            message_bytes: 500, messages: messages, capacity: capacity, rounds: rounds, rows: rows)
    }
}

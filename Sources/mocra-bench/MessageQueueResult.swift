// The results of the message queue benchmark, as text and JSON.

internal import MocraEngine

struct MessageQueueResult {
    struct Row {
        var inFlight: Int
        var batch: Int
        var messages: Int
        var seconds: Double
        /// Summed over all threads.
        var cpuUsPerMessage: Double

        var perSecond: Double { Double(messages) / seconds }
    }

    var backend: String
    var syncMode: String
    var rows: [Row]

    var text: String {
        let lines = rows.map { row in
            let name = "\(row.inFlight) in flight, batch \(row.batch)"
            return TextTable.left(name + " ", 26)
                + "\(round(row.perSecond, 0)) messages/s, CPU \(round(row.cpuUsPerMessage, 2)) µs each,"
                + " \(row.messages) in \(round(row.seconds, 1)) s"
        }
        let safety = backend == "rocksdb" ? "\(backend), \(syncMode)" : backend
        let last = "\(safety): stored, crawled and delivered, 500 bytes each"
        return (lines + [last]).joined(separator: "\n")
    }

    var series: [Series] {
        rows.map { row in
            Series(
                "\(row.inFlight) in flight, batch \(row.batch)",
                [
                    Measure("messages_per_second", "Throughput", "messages/s", .higher, [row.perSecond]),
                    Measure("cpu_us_per_message", "CPU per message", "µs", .lower, [row.cpuUsPerMessage]),
                ])
        }
    }

    var json: String {
        let rows: [String] = rows.map {
            jsonObject(
                in_flight: $0.inFlight, batch: $0.batch, messages: $0.messages, seconds: round($0.seconds, 3),
                messages_per_second: round($0.perSecond, 1), cpu_us_per_message: round($0.cpuUsPerMessage, 3))
        }
        return jsonObject(message_bytes: 500, backend: backend.quoted, sync_mode: syncMode.quoted, rows: rows)
    }
}

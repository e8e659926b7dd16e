import MocraEngine

/// Tasks of one stream for the shards of one node.
///
/// ```
/// request:  run | flags (1 byte) | per shard: number | count | per task: id | URL | meta
///   flags bit 0: reports refusals   bit 1: each task continues with: priority | start time, or 0 | problem
/// response: per shard: number | 0 | count | per task: 0 accepted, 1 duplicate, or 2 and the refusal
///                      number | 1 if it is full, or 2 if it is unavailable | reason
/// ```
struct TaskCall: Sendable {
    enum Reply: Sendable, Equatable {
        case receipt(TaskReceipt)
        case unavailable(String)

        var problem: String? { if case .unavailable(let reason) = self { reason } else { nil } }
    }

    let run: String
    let reportsRefusals: Bool
    /// By shard.
    var groups: [Int: [StreamTask]]

    var bytes: [UInt8] {
        var writer = RowWriter(capacity: 4_096)
        writer.text(run)
        // The second bit says that tasks carry their priority, start time and problem.
        writer.byte(reportsRefusals ? 3 : 2)
        for (shard, tasks) in groups {
            writer.number(shard)
            writer.number(tasks.count)
            for task in tasks {
                for text in [task.id, task.url, task.metaJSON] { writer.text(text) }
                writer.signed(Int64(task.priority))
                writer.signed(task.notBefore?.milliseconds ?? 0)
                writer.text(task.problem ?? "")
            }
        }
        return writer.bytes
    }

    static func encode(_ replies: [Int: Reply]) -> [UInt8] {
        var writer = RowWriter()
        func write(_ code: UInt8, _ reason: String) {
            writer.byte(code)
            writer.text(reason)
        }
        for (shard, reply) in replies {
            writer.number(shard)
            switch reply {
            case .receipt(.full(let reason)): write(1, reason)
            case .unavailable(let reason): write(2, reason)
            case .receipt(.verdicts(let verdicts)):
                writer.byte(0)
                writer.number(verdicts.count)
                for verdict in verdicts {
                    switch verdict {
                    case .accepted: writer.byte(0)
                    case .duplicate: writer.byte(1)
                    case .refused(let reason): write(2, reason)
                    }
                }
            }
        }
        return writer.bytes
    }

    static func replies(in bytes: [UInt8]) throws(RowError) -> [Int: Reply] {
        var reader = unsafe RowReader(bytes.span.bytes)
        var replies: [Int: Reply] = [:]
        while !reader.isAtEnd {
            let shard = try reader.count()
            switch try reader.byte() {
            case 0:
                var verdicts: [TaskVerdict] = []
                for _ in 0..<(try reader.count()) {
                    let code = try reader.byte()
                    verdicts.append(
                        code == 0 ? .accepted : code == 1 ? .duplicate : .refused(try reader.text()))
                }
                replies[shard] = .receipt(.verdicts(verdicts))
            case 1: replies[shard] = .receipt(.full(try reader.text()))
            default: replies[shard] = .unavailable(try reader.text())
            }
        }
        return replies
    }
}

extension TaskCall {
    init(_ bytes: [UInt8]) throws(RowError) {
        var reader = unsafe RowReader(bytes.span.bytes)
        let (run, flags) = (try reader.text(), try reader.byte())
        self.init(run: run, reportsRefusals: flags & 1 != 0, groups: [:])
        while !reader.isAtEnd {
            let shard = try reader.count()
            for _ in 0..<(try reader.count()) {
                var task = StreamTask(
                    id: try reader.text(), url: try reader.text(), metaJSON: try reader.text())
                task.priority = Int(try reader.signed())
                let (startMs, problem) = (try reader.signed(), try reader.text())
                task.notBefore = startMs == 0 ? nil : WallClockInstant(milliseconds: startMs)
                task.problem = problem.isEmpty ? nil : problem
                groups[shard, default: []].append(task)
            }
        }
    }
}

extension StreamTask {
    var byteCount: Int { id.utf8.count + url.utf8.count + metaJSON.utf8.count }
}

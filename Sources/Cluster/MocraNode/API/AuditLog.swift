import HTTPTypes
import HummingbirdCore
import Logging
import MocraEngine
import Synchronization

/// An append-only file that records who changed what through the API.
///
/// Isolation: any thread. Lines that arrive during a sync share the next one.
final class AuditLog: Sendable {
    struct Entry: Sendable {
        let caller: String
        let method: String
        let path: String

        init(caller: String, request: HummingbirdCore.Request) {
            self.caller = caller
            method = request.method.rawValue
            path = String((request.head.path ?? "").prefix(1_000))
        }
    }

    private let path: String
    private let log: Logger
    private let thread = NamedThread(name: "mocra-audit")
    private let pending = Mutex<[(entry: Entry, line: [UInt8], caller: CheckedContinuation<Void, Never>)]>([])

    init(path: String, _ log: Logger) {
        self.path = path
        self.log = log
    }

    deinit { thread.stop() }

    /// Returns once the line is on the disk, or the failure is logged.
    func add(_ entry: Entry, status: Int) async {
        var writer = JSONWriter()
        writer.beginObject()
        writer.field("time", WallClockInstant.now().description)
        writer.field("caller", entry.caller)
        writer.field("method", entry.method)
        writer.field("path", entry.path)
        writer.field("status", status)
        writer.endObject()
        writer.endLine()
        let line = writer.bytes
        await withCheckedContinuation { caller in
            let isFirst = pending.withLock { pending in
                pending.append((entry, line, caller))
                return pending.count == 1
            }
            if isFirst { thread.post { self.writePending() } }
        }
    }

    private func writePending() {
        let group = pending.withLock { pending in
            defer { pending = [] }
            return pending
        }
        do throws(StoreError) {
            try DurableFile.extend(group.flatMap(\.line), to: path)
        } catch {
            for (entry, _, _) in group {
                log.error("cannot write \(entry.method) \(entry.path) to the audit log: \(error)")
            }
        }
        for (_, _, caller) in group { caller.resume() }
    }
}

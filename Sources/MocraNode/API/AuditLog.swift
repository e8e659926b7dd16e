// Who changed what by the API, in a file that only grows. Must not know what a change does.

import HTTPTypes
import HummingbirdCore
import Logging
import MocraEngine
import Synchronization

/// Isolation: any thread; lines are written one after the other.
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
    private let order = Mutex(())

    init(path: String, _ log: Logger) {
        self.path = path
        self.log = log
    }

    func add(_ entry: Entry, status: Int) {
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
        order.withLock { _ in
            do throws(StoreError) {
                try OwnedFile.append(line, to: path)
            } catch {
                log.error("cannot write \(entry.method) \(entry.path) to the audit log: \(error)")
            }
        }
    }
}

// Saves and counts the items that a server refuses.

import Glibc
import MocraFastPath
import Synchronization

/// A sink that delivers through an `ItemSender`. The engine fences its deliveries with the run's lease and
/// reports the items that its server refuses.
package protocol ServerSink: Sink, WarningSource {
    var sender: ItemSender { get }
}

extension ServerSink {
    package var warnings: [CrawlWarning] { sender.refused.warnings }
}

/// The refused items of one sink in one run.
package final class RefusedItems: Sendable {
    private struct State {
        var count = 0
        var firstReason: String?
        /// Hashes of the ids that earlier processes saved for this run.
        var restored: Set<URLFingerprint> = []
    }

    private let place: String
    private let path: String?
    private let state = Mutex(State())
    private let observer: CallbackSlot<@Sendable ([UInt8]) -> Void> = CallbackSlot()

    init(place: String, path: String?) {
        self.place = place
        self.path = path
    }

    var warnings: [CrawlWarning] {
        let (count, reason) = state.withLock { ($0.count, $0.firstReason) }
        guard count > 0, let path else { return [] }
        return [
            CrawlWarning(
                "items_refused", subject: place, count: count, example: reason ?? "",
                remedy: "fix the cause, then import them from \(path)")
        ]
    }

    /// Passes the JSON of each later refused item to `body`, before the sink's commit covers it.
    package func observe(_ body: @escaping @Sendable ([UInt8]) -> Void) { observer.callback = body }

    /// Appends an item to the file, unless it is already there and was only sent again after a crash.
    ///
    /// Errors: `refused` if there is no file to save it in.
    func add(_ item: OutgoingItem, reason: String) throws(SinkError) {
        guard let path else { throw .refused(place: place, reason: reason) }
        observer.callback?(item.json)
        if state.withLock({ $0.restored.contains(Self.hash(item.identity)) }) { return }
        do throws(FileDescriptor.Failure) {
            try DurableFile.append(item.json + [UInt8(ascii: "\n")], to: path)
        } catch {
            throw .cannotWrite(path: path, reason: error.reason)
        }
        state.withLock { state in
            state.count += 1
            state.firstReason = state.firstReason ?? reason
        }
    }

    /// Counts what earlier processes saved for this run. The file may also hold items of other runs.
    package func restore(_ run: RunIdentifier) throws(SinkError) {
        guard let path else { return }
        let prefix = "\(run)-"
        var saved: Set<URLFingerprint> = []
        try Self.forEachIdentity(in: path) { identity in
            if identity.hasPrefix(prefix) { saved.insert(Self.hash(identity)) }
        }
        state.withLock { [saved] in $0 = State(count: saved.count, restored: saved) }
    }

    private static func hash(_ identity: String) -> URLFingerprint {
        URLFingerprint(Array(identity.utf8).span)
    }

    private static func forEachIdentity(in path: String, _ visit: (String) -> Void) throws(SinkError) {
        if DataKeys.key(for: path) != nil {
            return try SealedLines.forEach(in: path) { line in
                visit(
                    String(
                        decoding: line.dropLast(2).split(separator: UInt8(ascii: "\"")).last ?? [],
                        as: UTF8.self))
            }
        }
        guard let file = unsafe fopen(path, "re") else {
            if errno == ENOENT { return }
            throw .cannotOpen(path: path, reason: FileDescriptor.Failure(errno).reason)
        }
        var line: UnsafeMutablePointer<CChar>?
        var capacity = 0
        defer {
            unsafe free(line)
            unsafe fclose(file)
        }
        while unsafe getline(&line, &capacity, file) > 0, let start = unsafe line {
            // `_mocra_id` is the last member, so the line ends with `"IDENTITY"}`.
            let text = unsafe String(cString: start)
            let identity = text.utf8.dropLast(3).reversed().prefix { $0 != UInt8(ascii: "\"") }
            visit(String(decoding: identity.reversed(), as: UTF8.self))
        }
    }
}

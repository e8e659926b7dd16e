import Glibc
import Synchronization

/// Records each batch's first item and count before it is sent, so that a crash resends identical batches.
///
/// A receiver that deduplicates by batch key needs the same boundaries again. They depend on timing, so they
/// are stored in a small file, one per line:
///
/// ```
/// IDENTITY-OF-THE-FIRST-ITEM COUNT
/// ```
final class BatchCuts: Sendable {
    private struct State {
        var counts: [String: Int]
        /// All recorded batches were accepted, so the next `note` can clear the file.
        var areTaken = false
        var descriptor: Int32
    }

    private let path: String
    private let state: Mutex<State>

    init(path: String) throws(SinkError) {
        self.path = path
        var counts: [String: Int] = [:]
        do throws(FileDescriptor.Failure) {
            let text = String(decoding: try SmallFile.read(path), as: UTF8.self)
            for line in text.split(separator: "\n") {
                let words = line.split(separator: " ")
                // A line torn by a crash belongs to a batch that was never sent.
                guard words.count == 2, let count = Int(words[1]), count > 0 else { continue }
                counts[String(words[0])] = count
            }
        } catch {
            guard error.code == ENOENT else { throw .cannotOpen(path: path, reason: error.reason) }
        }
        let descriptor = unsafe open(path, O_WRONLY | O_CREAT | O_APPEND | O_CLOEXEC, 0o600)
        guard descriptor >= 0 else {
            throw .cannotOpen(path: path, reason: unsafe String(cString: strerror(errno)))
        }
        state = Mutex(State(counts: counts, descriptor: descriptor))
    }

    deinit {
        let descriptor = state.withLock { $0.descriptor }
        _ = Glibc.close(descriptor)
    }

    /// The size of the batch that began with this item, or nil if none was recorded.
    func count(from identity: String) -> Int? {
        state.withLock { $0.counts[identity] }
    }

    /// Records a batch durably. Call it before sending the batch.
    func note(_ count: Int, from identity: String) throws(SinkError) {
        try state.withLock { state throws(SinkError) in
            if state.areTaken {
                // A new batch means that the previous commit is durable, so its records are obsolete.
                guard ftruncate(state.descriptor, 0) == 0 else { throw failure() }
                state.counts = [:]
                state.areTaken = false
            }
            guard state.counts[identity] != count else { return }
            state.counts[identity] = count
            var line = Array("\(identity) \(count)\n".utf8)
            let written = unsafe write(state.descriptor, &line, line.count)
            guard written == line.count, fdatasync(state.descriptor) == 0 else { throw failure() }
        }
    }

    /// Notes that all batches so far were accepted and are about to be committed.
    func areTaken() {
        state.withLock { $0.areTaken = true }
    }

    private func failure() -> SinkError {
        errno == ENOSPC || errno == EDQUOT
            ? .diskFull(path: path)
            : .cannotWrite(path: path, reason: unsafe String(cString: strerror(errno)))
    }
}

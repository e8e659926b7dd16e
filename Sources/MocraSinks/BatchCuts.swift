// Where batches were cut, in a small file: a batch that is sent again after a crash has the items that it
// had. Must not know who gets the batches.

import Glibc
import Synchronization

/// Remembers, before a batch is sent, with which item it begins and how many it has.
///
/// A receiver that knows batches by a key of theirs can only drop a repeated one if it comes in the same
/// pieces. Which pieces those are hangs on time, so they are written down.
///
/// ```
/// IDENTITY-OF-THE-FIRST-ITEM COUNT
/// ```
final class BatchCuts: Sendable {
    private struct State {
        var counts: [String: Int]
        /// Everything before was taken and will not come again once more is written.
        var areTaken = false
        var descriptor: Int32
    }

    private let path: String
    private let state: Mutex<State>

    init(path: String) throws(SinkError) {
        self.path = path
        var counts: [String: Int] = [:]
        do throws(SmallFile.Failure) {
            let text = String(decoding: try SmallFile.read(path), as: UTF8.self)
            for line in text.split(separator: "\n") {
                let words = line.split(separator: " ")
                // A line that a crash cut off was of a batch that was never sent.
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

    /// How many items a batch had that began with this one; nil for one that was never sent.
    func count(from identity: String) -> Int? {
        state.withLock { $0.counts[identity] }
    }

    /// Before a batch is sent. On return the disk has it.
    func note(_ count: Int, from identity: String) throws(SinkError) {
        try state.withLock { state throws(SinkError) in
            if state.areTaken {
                // What is written now comes after a commit point that is durable.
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

    /// Every batch so far was taken, and is about to be committed.
    func areTaken() {
        state.withLock { $0.areTaken = true }
    }

    private func failure() -> SinkError {
        errno == ENOSPC || errno == EDQUOT
            ? .diskFull(path: path)
            : .cannotWrite(path: path, reason: unsafe String(cString: strerror(errno)))
    }
}

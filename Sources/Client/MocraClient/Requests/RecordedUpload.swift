internal import Synchronization

/// Hands a source of chunks to the first call that asks for it.
final class SingleUse: Sendable {
    // tidy: allow locked closure because it is taken only once.
    private let make: Mutex<(@Sendable () -> FetchClient.Body.Pull)?>

    init(_ make: @escaping @Sendable () -> FetchClient.Body.Pull) { self.make = Mutex(make) }

    func take() throws(FetchError) -> FetchClient.Body.Pull {
        guard let make = make.withLock({ $0.take() }) else {
            throw .invalid(
                "a body made with `once` was already sent: use `stream` for one that can be replayed")
        }
        return make()
    }
}

/// Shares a source that can be read only once among the attempts of a call, by keeping its first chunks.
///
/// A task of its own reads each chunk, because the end of an attempt cancels its reader, and that would end
/// most sequences for good.
final class RecordedUpload: Sendable {
    private static let keptBytesMax = 1 << 20

    private struct State {
        /// The chunks from number `first` on.
        var chunks: [[UInt8]] = []
        var first = 0
        var bytes = 0
        var end: Result<Void, any Error>?
        var pending: Task<Void, Never>?
        /// The current attempt's number. Readers of earlier attempts throw `CancellationError`.
        var attempt = 0
        var next = 0
    }

    private enum Step {
        case chunk([UInt8]?)
        case wait(Task<Void, Never>)
    }

    private let pull: FetchClient.Body.Pull
    private let state = Mutex(State())

    init(_ pull: @escaping FetchClient.Body.Pull) { self.pull = pull }

    /// Whether all chunks so far are kept.
    var isWhole: Bool { state.withLock { $0.first == 0 } }

    /// Invalidates the current reader and restarts at the first chunk. False if chunks were already dropped.
    func rewind() -> Bool {
        state.withLock { state in
            guard state.first == 0 else { return false }
            (state.attempt, state.next) = (state.attempt + 1, 0)
            return true
        }
    }

    func reader() -> FetchClient.Body.Pull {
        let attempt = state.withLock { $0.attempt }
        return { [self] in
            while true {
                switch try step(attempt) {
                case .chunk(let chunk): return chunk
                case .wait(let task):
                    await task.value
                    try Task.checkCancellation()
                }
            }
        }
    }

    /// Stops reading. A sequence may then end early, which no reader must take for the end of the body.
    func close() {
        let pending = state.withLock { state in
            state.attempt += 1
            return state.pending
        }
        pending?.cancel()
    }

    private func step(_ attempt: Int) throws -> Step {
        try state.withLock { state in
            guard state.attempt == attempt else { throw CancellationError() }
            if state.next - state.first < state.chunks.count {
                let chunk = state.chunks[state.next - state.first]
                state.next += 1
                if state.bytes > Self.keptBytesMax, state.next - state.first == state.chunks.count {
                    (state.chunks, state.first) = ([], state.next)
                }
                return .chunk(chunk)
            }
            if let end = state.end {
                try end.get()
                return .chunk(nil)
            }
            let task = state.pending ?? Task { await read() }
            state.pending = task
            return .wait(task)
        }
    }

    private func read() async {
        let result: Result<[UInt8]?, any Error>
        do {
            result = .success(try await pull())
        } catch {
            result = .failure(error)
        }
        state.withLock { state in
            state.pending = nil
            guard case .success(let chunk?) = result else {
                state.end = result.map { _ in }
                return
            }
            guard !chunk.isEmpty else { return }
            state.chunks.append(chunk)
            state.bytes += chunk.count
        }
    }
}

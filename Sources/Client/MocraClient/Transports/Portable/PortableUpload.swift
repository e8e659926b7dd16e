#if Portable
internal import NIOCore
internal import Synchronization

/// Feeds a request's body to AsyncHTTPClient, and tells whether it took all of it.
/// AsyncHTTPClient asks for a chunk only when the connection has room for it.
final class PortableUpload: AsyncSequence, Sendable {
    private static let chunkBytes: Int = 64 << 10

    private struct State {
        var takenBytes: Int = 0
        var hasEnded: Bool = false
        var isComplete: Bool = false
        var isCancelled: Bool = false
        var pulling: Task<[UInt8]?, any Error>?
    }

    struct AsyncIterator: AsyncIteratorProtocol {
        fileprivate let upload: PortableUpload

        func next() async throws -> ByteBuffer? { try await upload.next() }
    }

    let length: Int?
    private let bytes: [UInt8]
    private let content: FetchContent?
    private let completed: @Sendable () -> Void
    private let state = Mutex(State())

    /// Nil for a body that is small enough to go out with the head.
    init?(_ request: FetchRequest, completed: @escaping @Sendable () -> Void) {
        guard request.content != nil || request.body.count > Self.chunkBytes else { return nil }
        length = request.contentLength
        bytes = request.body
        content = request.content
        self.completed = completed
    }

    var isComplete: Bool { state.withLock { $0.isComplete } }

    func makeAsyncIterator() -> AsyncIterator { AsyncIterator(upload: self) }

    /// Fails the request, unless its body is complete.
    func cancel() {
        state.withLock { state in
            state.isCancelled = true
            return state.pulling
        }?.cancel()
    }

    private func next() async throws -> ByteBuffer? {
        let (taken, hasEnded): (Int, Bool) = state.withLock { ($0.takenBytes, $0.hasEnded) }
        guard !hasEnded, let chunk = try await chunk(at: taken) else {
            guard taken == length ?? taken else { throw Self.wrongLength }
            state.withLock { $0.isComplete = true }
            completed()
            return nil
        }
        let total: Int = taken + chunk.count
        // A source that is too long must not give the server a complete request.
        if let length, total >= length {
            guard total == length, try await self.chunk(at: total) == nil else { throw Self.wrongLength }
        }
        state.withLock { state in
            state.takenBytes = total
            state.hasEnded = total == length
        }
        return ByteBuffer(bytes: chunk)
    }

    /// The next non-empty chunk, or nil at the end.
    private func chunk(at offset: Int) async throws -> ArraySlice<UInt8>? {
        while true {
            let pulling: Task<[UInt8]?, any Error>? = try state.withLock { state in
                if state.isCancelled { throw FetchError.cancelled }
                state.pulling = content.map { content in Task { try await content.next() } }
                return state.pulling
            }
            guard let pulling else {
                return offset < bytes.count ? bytes[offset...].prefix(Self.chunkBytes) : nil
            }
            let result: Result<[UInt8]?, any Error> = await pulling.result
            // Some sequences end early on cancellation, which must not pass for a complete body.
            if pulling.isCancelled { throw FetchError.cancelled }
            guard let chunk = try result.mapError({ Self.failure("\($0)") }).get() else { return nil }
            if !chunk.isEmpty { return chunk[...] }
        }
    }

    private static var wrongLength: FetchError { failure("its length differs from the declared length") }

    private static func failure(_ reason: String) -> FetchError {
        .final(.internal, "CONTENT", "the request body stream failed: \(reason)")
    }
}
#endif

// An `AsyncSequence` adapter for response bodies. It copies each chunk; `FetchStream.next` does not.

internal import Synchronization

/// A response body as a sequence of chunks, each copied from its receive buffer.
/// - Ownership: the fetch ends when the last copy of this value and its iterators is destroyed.
/// - Isolation: any task, one reader at a time. Copies share one body. A second concurrent reader gets an
///   error, and the first is unaffected.
public struct FetchChunks: AsyncSequence, Sendable {
    public typealias Element = [UInt8]
    public typealias Failure = FetchError

    /// An iterator over the remaining chunks.
    public struct AsyncIterator: AsyncIteratorProtocol {
        fileprivate let owner: StreamOwner

        /// Returns the next non-empty chunk, or nil once the body is complete or truncated at its limit.
        /// - Errors: those of `FetchStream.next`; `.config` if another reader is waiting.
        public mutating func next(
            isolation actor: isolated (any Actor)? = #isolation
        ) async throws(FetchError) -> [UInt8]? {
            guard let piece = try await owner.nextPiece() else { return nil }
            return piece.leased().copy()
        }
    }

    fileprivate let owner: StreamOwner

    /// Returns an iterator that continues after the last chunk read. Each chunk is delivered once.
    public func makeAsyncIterator() -> AsyncIterator { AsyncIterator(owner: owner) }

    /// Whether the body was truncated at its limit. Valid after the last chunk.
    public var isTruncated: Bool { owner.stream.isTruncated() }
}

/// Lets copies of `FetchChunks` share a noncopyable stream.
private final class StreamOwner: Sendable {
    let stream: FetchStream
    private let isBusy = Atomic<Bool>(false)

    init(_ stream: consuming FetchStream) { self.stream = stream }

    /// Rejects a concurrent reader here. In the mailbox it would trap, and cancelling its task would cancel
    /// the fetch.
    func nextPiece() async throws(FetchError) -> RawPiece? {
        let (isMine, _) = isBusy.compareExchange(
            expected: false, desired: true, ordering: .acquiringAndReleasing)
        guard isMine else {
            throw FetchError.configuration(
                "a response body supports one reader at a time, and another is already waiting")
        }
        defer { isBusy.store(false, ordering: .releasing) }
        return try await stream.mailbox.nextPiece()
    }
}

extension FetchStream {
    /// Converts the stream to an asynchronous sequence, which copies each chunk.
    public consuming func chunks() -> FetchChunks { FetchChunks(owner: StreamOwner(self)) }
}

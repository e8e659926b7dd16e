// Bodies as asynchronous sequences, both ways, for code that is written for those. Each piece is an array:
// what copies nothing is the lease of `FetchStream.next`.

internal import Synchronization

/// The pieces of a body as they arrive, each copied out of its buffer.
/// - Ownership: holds the fetch; when the last copy of this and its iterators goes away, the fetch ends.
/// - Isolation: any task; one reader at a time. Copies share one body, so a second task may ask for a piece
///   while another one waits for it: it gets an error, and the first one reads on as if nothing had happened.
public struct FetchChunks: AsyncSequence, Sendable {
    public typealias Element = [UInt8]
    public typealias Failure = FetchError

    /// The pieces that are still to come.
    public struct AsyncIterator: AsyncIteratorProtocol {
        fileprivate let owner: StreamOwner

        /// The next piece, which is never empty; nil once the body is whole, or cut at its limit.
        /// - Errors: as those of `FetchStream.next`; `.config` while another reader waits for a piece.
        public mutating func next(
            isolation actor: isolated (any Actor)? = #isolation
        ) async throws(FetchError) -> [UInt8]? {
            guard let piece = try await owner.nextPiece() else { return nil }
            return piece.leased().copy()
        }
    }

    fileprivate let owner: StreamOwner

    /// Reads on where the last reader stopped: a piece is given out once.
    public func makeAsyncIterator() -> AsyncIterator { AsyncIterator(owner: owner) }

    /// How the body ended, once the pieces are over: whether it was cut at its limit.
    public var isTruncated: Bool { owner.stream.isTruncated() }
}

/// What shares a stream that is not copyable.
private final class StreamOwner: Sendable {
    let stream: FetchStream
    private let isBusy = Atomic<Bool>(false)

    init(_ stream: consuming FetchStream) { self.stream = stream }

    /// A second reader is turned away here: in the mailbox it would end the process, and its task's
    /// cancellation the fetch.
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
    /// The body as an asynchronous sequence, which takes the stream over. Costs a copy of each piece.
    public consuming func chunks() -> FetchChunks { FetchChunks(owner: StreamOwner(self)) }
}

extension FetchContent {
    /// Content by the pieces of a sequence, from its start, which is iterated once: so the request that it
    /// belongs to can be sent once.
    public init<Pieces: AsyncSequence & Sendable>(
        length: Int? = nil, _ pieces: Pieces
    ) where Pieces.Element == [UInt8] {
        let iterator = PieceIterator(pieces.makeAsyncIterator())
        self.init(length: length) { try await iterator.next() }
    }
}

/// Guard of `@unchecked Sendable`: `isBusy`. An upload's loop asks for one piece after the other; a second
/// fetch of the same request, at the same time, gets an error.
@safe private final class PieceIterator<Iterator: AsyncIteratorProtocol>: @unchecked Sendable {
    private var iterator: Iterator
    private let isBusy = Atomic<Bool>(false)

    init(_ iterator: Iterator) { self.iterator = iterator }

    func next() async throws -> Iterator.Element? {
        let (isMine, _) = isBusy.compareExchange(
            expected: false, desired: true, ordering: .acquiringAndReleasing)
        guard isMine else {
            throw FetchError.configuration(
                "a streamed request body can be sent only once, and another fetch has used it")
        }
        defer { isBusy.store(false, ordering: .releasing) }
        return try await iterator.next()
    }
}

internal import Synchronization

extension FetchContent {
    /// Creates a body from a sequence of chunks. The sequence is iterated once, so the request can be sent
    /// only once.
    public init<Pieces: AsyncSequence & Sendable>(
        length: Int? = nil, _ pieces: Pieces
    ) where Pieces.Element == [UInt8] {
        let iterator = PieceIterator(pieces.makeAsyncIterator())
        self.init(length: length) { try await iterator.next() }
    }
}

/// Guard of `@unchecked Sendable`: `isBusy`. An upload reads chunks serially, and a concurrent fetch of the
/// same request gets an error.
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

/// The MessagePack values in an asynchronous sequence of byte chunks.
///
/// It reads a chunk only when it needs one, so a slow consumer slows the sender down.
///
/// Errors: those of the chunks and of `MessagePackStreamDecoder`. The first one ends the sequence.
public struct MessagePackSequence<Base: AsyncSequence, Element: Decodable>: AsyncSequence
where Base.Element: Sequence<UInt8> {
    /// Decodes one value for each call of `next`.
    public struct AsyncIterator: AsyncIteratorProtocol {
        fileprivate var chunks: Base.AsyncIterator
        fileprivate var stream: MessagePackStreamDecoder
        fileprivate var isFinished = false

        /// Returns the next value, or nil if the chunks have ended between two values.
        public mutating func next(isolation actor: isolated (any Actor)? = #isolation) async throws
            -> Element?
        {
            guard !isFinished else { return nil }
            isFinished = true
            while true {
                if let value = try stream.next(Element.self) {
                    isFinished = false
                    return value
                }
                guard let chunk = try await chunks.next(isolation: actor) else { break }
                stream.append(chunk)
            }
            // Many sequences just end when their task is cancelled.
            try Task.checkCancellation()
            try stream.finish()
            return nil
        }
    }

    fileprivate let base: Base
    fileprivate let stream: MessagePackStreamDecoder

    /// Starts to iterate over the chunks.
    public func makeAsyncIterator() -> AsyncIterator {
        AsyncIterator(chunks: base.makeAsyncIterator(), stream: stream)
    }
}

extension MessagePackSequence: Sendable where Base: Sendable {}

extension AsyncSequence where Element: Sequence<UInt8> {
    /// Decodes these chunks as consecutive MessagePack values, each of at most `messageBytesMax` bytes.
    public func messagePackValues<Value: Decodable>(
        of type: Value.Type, decoder: MessagePackDecoder = MessagePackDecoder(),
        messageBytesMax: Int = 16 << 20
    ) -> MessagePackSequence<Self, Value> {
        MessagePackSequence(
            base: self, stream: MessagePackStreamDecoder(decoder, messageBytesMax: messageBytesMax))
    }
}

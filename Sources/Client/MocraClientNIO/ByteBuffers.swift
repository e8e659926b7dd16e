@_exported public import MocraClient
public import NIOCore

extension FetchClient.Body {
    /// The readable bytes of a buffer.
    public static func buffer(_ buffer: ByteBuffer, type: String? = "application/octet-stream") -> Self {
        .bytes(Array(buffer: buffer), type: type)
    }

    /// Buffers from a sequence that can be read only once, such as the body of a Hummingbird request.
    public static func once<Buffers: AsyncSequence & Sendable>(
        _ buffers: Buffers, length: Int? = nil, type: String? = nil
    ) -> Self where Buffers.Element == ByteBuffer, Buffers.AsyncIterator: SendableMetatype {
        .once(buffers.map { Array(buffer: $0) }, length: length, type: type)
    }
}

extension FetchClient.Response {
    /// A copy of the body.
    public var byteBuffer: ByteBuffer { ByteBuffer(bytes: body) }
}

extension FetchClient.Stream {
    /// The body as buffers, for example for Hummingbird's `ResponseBody(asyncSequence:)`.
    public var byteBuffers: FetchByteBuffers { FetchByteBuffers(chunks: body) }
}

/// A streamed body as SwiftNIO's buffers. It ends without an error only if it is complete.
public struct FetchByteBuffers: AsyncSequence, Sendable {
    /// An iterator over the remaining buffers.
    public struct AsyncIterator: AsyncIteratorProtocol {
        fileprivate var chunks: FetchClient.Chunks.AsyncIterator

        /// Returns the next buffer, or nil at the end.
        public mutating func next(
            isolation actor: isolated (any Actor)? = #isolation
        ) async throws(FetchError) -> ByteBuffer? {
            try await chunks.next(isolation: actor).map { ByteBuffer(bytes: $0) }
        }
    }

    fileprivate let chunks: FetchClient.Chunks

    /// Returns an iterator that continues after the last buffer read.
    public func makeAsyncIterator() -> AsyncIterator { AsyncIterator(chunks: chunks.makeAsyncIterator()) }
}

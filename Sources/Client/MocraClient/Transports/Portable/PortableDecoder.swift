#if Portable
internal import NIOCore
internal import NIOEmbedded
internal import NIOHTTP1
internal import NIOHTTPCompression

/// Removes gzip or deflate from one body, a bounded piece at a time.
///
/// In a connection's pipeline, SwiftNIO's decompressor expands everything that has arrived, which can be an
/// HTTP/2 window of 8 MiB and so 8 GiB. Here it has a channel of its own, which is fed as the body is read.
final class PortableDecoder: Sendable {
    /// Deflate expands at most 1,032 times, so a piece has little more than 4 MiB.
    private static let sliceBytes: Int = 4 << 10
    /// A piece takes no further slice once it has this size.
    private static let pieceBytes: Int = 256 << 10

    private let coding: String
    private let ratioMax: Int
    /// The channel must stay on one thread, which is the loop's.
    private let channel: NIOLoopBoundBox<EmbeddedChannel?>

    init(coding: String, ratioMax: Int, on loop: any EventLoop) {
        self.coding = coding
        self.ratioMax = ratioMax
        channel = .makeEmptyBox(eventLoop: loop)
    }

    deinit {
        // `finish` throws only the body's errors, which no longer have a reader.
        channel.eventLoop.execute { [channel] in _ = try? channel.value.take()?.finish() }
    }

    /// Decodes the start of `input`, and leaves the rest there. The result may be empty.
    func decode(_ input: inout ByteBuffer) async throws -> ByteBuffer {
        let (piece, rest): (ByteBuffer, ByteBuffer) = try await channel.eventLoop.submit { [self, input] in
            var (piece, rest): (ByteBuffer, ByteBuffer) = (ByteBuffer(), input)
            while rest.readableBytes > 0, piece.readableBytes < Self.pieceBytes,
                let slice = rest.readSlice(length: min(rest.readableBytes, Self.sliceBytes))
            {
                try feed(.body(slice), into: &piece)
            }
            return (piece, rest)
        }.get()
        input = rest
        return piece
    }

    /// Returns the last bytes, which may be none. It throws if the compressed data is incomplete.
    func finish() async throws -> ByteBuffer {
        try await channel.eventLoop.submit { [self] in
            var piece: ByteBuffer = ByteBuffer()
            try feed(.end(nil), into: &piece)
            return piece
        }.get()
    }

    private func feed(_ part: HTTPClientResponsePart, into piece: inout ByteBuffer) throws {
        let channel: EmbeddedChannel = try channel.value ?? open()
        try channel.writeInbound(part)
        while let output = try channel.readInbound(as: HTTPClientResponsePart.self) {
            if case .body(let bytes) = output { piece.writeImmutableBuffer(bytes) }
        }
    }

    private func open() throws -> EmbeddedChannel {
        let opened: EmbeddedChannel = EmbeddedChannel(
            handler: NIOHTTPResponseDecompressor(limit: .ratio(ratioMax)))
        channel.value = opened
        try opened.writeInbound(
            HTTPClientResponsePart.head(
                HTTPResponseHead(version: .http1_1, status: .ok, headers: ["Content-Encoding": coding])))
        return opened
    }
}
#endif

// What a message is, and how it gets into an envelope and out again.
// Must not know which messages there are.

/// A typed message that an envelope carries.
///
/// Shape: a map or an object of its own, its fields in the order of their numbers; what is empty is left out,
/// what is not known is passed over.
public protocol EnvelopeMessage: Sendable, Hashable {
    /// The kind of the envelopes that carry it.
    static var kind: EnvelopeKind { get }

    /// The message as bytes.
    func encoded(_ codec: EnvelopeCodec) -> [UInt8]

    /// Reads the message that fills `bytes`, in whichever codec.
    init(_ bytes: Span<UInt8>) throws(EnvelopeError)
}

/// Where large payloads are kept, under the hash of their content.
public protocol BlobStore: Sendable {
    /// Keeps the content; the same content twice is kept once. When it returns, a crash does not lose it.
    func put(_ content: Span<UInt8>, as hash: ContentHash) throws(EnvelopeError)

    /// The content of this hash, which the store has checked. `missingBlob`, `damagedBlob`, or `tooLarge`
    /// where it has more than so many bytes.
    func get(_ hash: ContentHash, bytesMax: Int) throws(EnvelopeError) -> [UInt8]
}

/// From which sizes on payloads are packed or kept elsewhere, and what is accepted.
public struct EnvelopeLimits: Sendable, Hashable {
    /// Payloads of more bytes are packed by zstd, where that makes them smaller: `compression_threshold`.
    public var compressionThresholdBytes: Int
    /// Payloads of more bytes go to the blob store: `blob_storage.threshold`.
    public var blobThresholdBytes: Int
    /// A payload with more bytes, unpacked, is refused: what a few packed bytes may cost.
    public var payloadBytesMax: Int

    /// The defaults are those of the configuration.
    public init(
        compressionThresholdBytes: Int = 64 << 10, blobThresholdBytes: Int = 1 << 20,
        payloadBytesMax: Int = 64 << 20
    ) {
        self.compressionThresholdBytes = compressionThresholdBytes
        self.blobThresholdBytes = blobThresholdBytes
        self.payloadBytesMax = payloadBytesMax
    }
}

extension Envelope {
    /// Puts `content` into the envelope: as it is, packed, or into the blob store, by its size.
    ///
    /// Without a store what would go there is packed. Errors: `tooLarge`, and what the store throws; the
    /// envelope then is as before.
    ///
    /// Isolation: hashing, packing and the store's writing happen in the call; large payloads are not for a
    /// loop's thread.
    public mutating func setPayload(
        _ content: [UInt8], limits: EnvelopeLimits = EnvelopeLimits(), blobs: (any BlobStore)? = nil
    ) throws(EnvelopeError) {
        guard content.count <= limits.payloadBytesMax else {
            throw .tooLarge(bytesMax: limits.payloadBytesMax)
        }
        if let blobs, content.count > limits.blobThresholdBytes {
            payload = try Self.spilled(content, to: blobs)
        } else if content.count > limits.compressionThresholdBytes {
            payload = Self.packed(content)
        } else {
            payload = .inline(content)
        }
    }

    private static func spilled(
        _ content: [UInt8], to blobs: any BlobStore
    ) throws(EnvelopeError) -> EnvelopePayload {
        let hash = ContentHash(of: content.span)
        try blobs.put(content.span, as: hash)
        return .blob(hash, byteCount: content.count)
    }

    private static func packed(_ content: [UInt8]) -> EnvelopePayload {
        guard let packed = Zstandard.compress(content.span), packed.count < content.count else {
            return .inline(content)
        }
        return .zstd(packed, byteCount: content.count)
    }

    /// The payload as it was put in.
    ///
    /// Errors: `tooLarge` before more than `payloadBytesMax` is made, `damagedPayload`, `noBlobStore`, and
    /// what the store throws.
    ///
    /// Isolation: as `setPayload`.
    public func payloadContent(
        limits: EnvelopeLimits = EnvelopeLimits(), blobs: (any BlobStore)? = nil
    ) throws(EnvelopeError) -> [UInt8] {
        guard payloadByteCount <= limits.payloadBytesMax else {
            throw .tooLarge(bytesMax: limits.payloadBytesMax)
        }
        switch payload {
        case .inline(let bytes): return bytes
        case .zstd(let packed, let byteCount):
            guard let content = Zstandard.decompress(packed.span, byteCount: byteCount) else {
                throw .damagedPayload
            }
            return content
        case .blob(let hash, let byteCount):
            guard let blobs else { throw .noBlobStore }
            return try Self.fetched(hash, byteCount, from: blobs)
        }
    }

    private static func fetched(
        _ hash: ContentHash, _ byteCount: Int, from blobs: any BlobStore
    ) throws(EnvelopeError) -> [UInt8] {
        let content: [UInt8]
        do throws(EnvelopeError) {
            content = try blobs.get(hash, bytesMax: byteCount)
        } catch {
            // Larger than what was put there.
            if case .tooLarge = error { throw .damagedBlob(hash) }
            throw error
        }
        guard content.count == byteCount else { throw .damagedBlob(hash) }
        return content
    }

    /// How many bytes the payload has, unpacked.
    public var payloadByteCount: Int {
        switch payload {
        case .inline(let bytes): bytes.count
        case .zstd(_, let byteCount), .blob(_, let byteCount): byteCount
        }
    }

    /// Puts the message into the envelope, as `setPayload` does. `codec` is that of the queue.
    ///
    /// - Precondition: the message is of the envelope's kind.
    public mutating func setMessage<Message: EnvelopeMessage>(
        _ message: Message, _ codec: EnvelopeCodec, limits: EnvelopeLimits = EnvelopeLimits(),
        blobs: (any BlobStore)? = nil
    ) throws(EnvelopeError) {
        precondition(Message.kind == kind, "the message kind must match the envelope kind")
        try setPayload(message.encoded(codec), limits: limits, blobs: blobs)
    }

    /// The message in the envelope.
    ///
    /// Errors: `otherKind` where it carries another one, and what `payloadContent` throws.
    public func message<Message: EnvelopeMessage>(
        as type: Message.Type = Message.self, limits: EnvelopeLimits = EnvelopeLimits(),
        blobs: (any BlobStore)? = nil
    ) throws(EnvelopeError) -> Message {
        guard kind == Message.kind else { throw .otherKind(expected: Message.kind, found: kind) }
        let content = try payloadContent(limits: limits, blobs: blobs)
        return try Message(content.span)
    }
}

// Typed messages, and how payloads are stored in envelopes.

/// A typed message that an envelope carries.
///
/// Shape: a map or object with its fields in numeric order. Empty fields are omitted, and unknown ones are
/// skipped.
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
    /// Stores the content durably before returning. Identical content is stored once.
    func put(_ content: Span<UInt8>, as hash: ContentHash) throws(EnvelopeError)

    /// Returns the content, verified against its hash. Throws `missingBlob`, `damagedBlob`, or `tooLarge` if
    /// it exceeds `bytesMax`.
    func get(_ hash: ContentHash, bytesMax: Int) throws(EnvelopeError) -> [UInt8]
}

/// Size thresholds for compressing, offloading and rejecting payloads.
public struct EnvelopeLimits: Sendable, Hashable {
    /// Larger payloads are compressed with zstd if that shrinks them (`compression_threshold`).
    public var compressionThresholdBytes: Int
    /// Larger payloads go to the blob store (`blob_storage.threshold`).
    public var blobThresholdBytes: Int
    /// The maximum uncompressed payload size, which guards against decompression bombs.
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
    /// Stores `content` inline, compressed or in the blob store, depending on its size.
    ///
    /// Without a blob store, large content is compressed instead. Errors: `tooLarge`, or the store's error.
    /// The envelope is then unchanged.
    ///
    /// Isolation: hashing, compression and disk writes block, so keep large payloads off a loop's thread.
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

    /// Returns the original payload, decompressing it or reading its blob if needed.
    ///
    /// Errors: `tooLarge`, checked before allocating; `damagedPayload`; `noBlobStore`; or the store's error.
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
            // The blob is larger than the envelope declares.
            if case .tooLarge = error { throw .damagedBlob(hash) }
            throw error
        }
        guard content.count == byteCount else { throw .damagedBlob(hash) }
        return content
    }

    /// The payload's uncompressed size.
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

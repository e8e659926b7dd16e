// Incremental gzip decoding for files that are compressed regardless of their HTTP headers. It wraps
// CMocraIO's decoder and limits.
internal import CMocraIO

/// Why gzip data could not be decoded.
package enum GzipInflaterError: Error, Sendable, Equatable {
    /// It is not gzip, or damaged.
    case corrupt
    /// The data exceeds the maximum decompression ratio.
    case bomb
    /// An allocation failed.
    case memory
}

/// Decodes gzip (RFC 1952) from chunks of any size. Concatenated members form one stream.
///
/// Ownership: owns the C decoder until it is destroyed. Isolation: one thread at a time.
@safe package struct GzipInflater: ~Copyable {
    private let decoders: OpaquePointer
    private let decoder: OpaquePointer
    /// Whether the output reached `decodedBytesMax`. Further input is ignored.
    package private(set) var isCut = false

    /// - Parameters:
    ///   - decodedBytesMax: The size at which the output is truncated.
    ///   - ratioMax: The maximum ratio of decoded to encoded bytes, enforced beyond 10 MiB of output.
    /// - Errors: `memory`.
    package init(decodedBytesMax: Int, ratioMax: UInt32) throws(GzipInflaterError) {
        var made: OpaquePointer?
        guard unsafe mocra_decoders_create(&made) == MOCRA_OK, let shared = unsafe made else {
            throw .memory
        }
        var options = mocra_decoder_options(
            coding: MOCRA_CODING_GZIP.rawValue, ratio_max: ratioMax, decoded_max: decodedBytesMax,
            expected: 0, gather: false)
        var created: OpaquePointer?
        guard unsafe mocra_decoder_create(shared, &options, &created) == MOCRA_OK,
            let single = unsafe created
        else {
            unsafe mocra_decoders_destroy(shared)
            throw .memory
        }
        unsafe decoders = shared
        unsafe decoder = single
    }

    deinit {
        unsafe mocra_decoder_destroy(decoder)
        unsafe mocra_decoders_destroy(decoders)
    }

    /// Decodes a chunk and appends it to `content`. Output that precedes an error is still appended.
    package mutating func feed(
        _ piece: Span<UInt8>, into content: inout [UInt8]
    ) throws(GzipInflaterError) {
        guard !isCut else { return }
        var out = unsafe mocra_bytes()
        defer { unsafe mocra_bytes_free(&out) }
        let status = unsafe piece.withUnsafeBufferPointer { piece in
            unsafe mocra_decoder_feed(decoder, piece.baseAddress, piece.count, &out)
        }
        unsafe content.append(contentsOf: UnsafeBufferPointer(start: out.data, count: out.length))
        try settle(status)
    }

    /// Ends the input and appends the remaining output. Returns false if the gzip stream is incomplete.
    package mutating func finish(into content: inout [UInt8]) throws(GzipInflaterError) -> Bool {
        guard !isCut else { return true }
        var out = unsafe mocra_bytes()
        defer { unsafe mocra_bytes_free(&out) }
        let status = unsafe mocra_decoder_finish(decoder, true, &out)
        unsafe content.append(contentsOf: UnsafeBufferPointer(start: out.data, count: out.length))
        // `feed` reports corruption, so a decode error here means that the input was truncated.
        if status == MOCRA_ERR_DECODE.rawValue { return false }
        try settle(status)
        return true
    }

    private mutating func settle(_ status: Int32) throws(GzipInflaterError) {
        switch status {
        case MOCRA_OK: return
        case MOCRA_ERR_TOO_LARGE.rawValue: isCut = true
        case MOCRA_ERR_BOMB.rawValue: throw .bomb
        case MOCRA_ERR_MEMORY.rawValue: throw .memory
        default: throw .corrupt
        }
    }
}

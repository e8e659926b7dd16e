internal import CMocraIO

/// Decodes a complete body that was stored with its content coding, using CMocraIO's decoders.
package enum ContentDecoding {
    package enum Failure: Error {
        /// The body is corrupt, or the coding is unknown.
        case unreadable
        /// It exceeds the decompression ratio that a fetch allows by default.
        case bomb
    }

    /// Decodes `body` according to a `Content-Encoding` value.
    ///
    /// - Parameter bytesMax: The decoded size at which the content is truncated.
    package static func decode(_ body: Span<UInt8>, encoding: String, bytesMax: Int) throws(Failure) -> (
        bytes: [UInt8], isComplete: Bool
    ) {
        var value = encoding
        let coding = value.withUTF8 { unsafe mocra_coding_add(0, $0.baseAddress, $0.count) }
        guard coding != UInt16(MOCRA_CODING_UNKNOWN.rawValue) else { throw .unreadable }
        guard coding != UInt16(MOCRA_CODING_IDENTITY.rawValue) else { return (Array(copying: body), true) }
        var made: OpaquePointer?
        guard unsafe mocra_decoders_create(&made) == MOCRA_OK, let decoders = unsafe made else {
            throw .unreadable
        }
        defer { unsafe mocra_decoders_destroy(decoders) }
        var options = mocra_decoder_options(
            coding: UInt32(coding), ratio_max: UInt32(FetchConfiguration().maxDecompressionRatio),
            decoded_max: bytesMax, expected: UInt64(body.count),
            gather: false)
        var created: OpaquePointer?
        guard unsafe mocra_decoder_create(decoders, &options, &created) == MOCRA_OK,
            let decoder = unsafe created
        else { throw .unreadable }
        defer { unsafe mocra_decoder_destroy(decoder) }
        var out = unsafe mocra_bytes()
        defer { unsafe mocra_bytes_free(&out) }
        let status = unsafe body.withUnsafeBufferPointer { body in
            unsafe mocra_decoder_feed(decoder, body.baseAddress, body.count, &out)
        }
        guard status == MOCRA_OK || status == MOCRA_ERR_TOO_LARGE.rawValue else {
            throw status == MOCRA_ERR_BOMB.rawValue ? .bomb : .unreadable
        }
        let isFinished = unsafe mocra_decoder_finish(decoder, true, &out) == MOCRA_OK
        let lacksOnlyTrailer = unsafe mocra_decoder_ending(decoder) == MOCRA_ENDING_NO_TRAILER
        let bytes = unsafe Array(UnsafeBufferPointer(start: out.data, count: out.length))
        return (bytes, isFinished || lacksOnlyTrailer)
    }
}

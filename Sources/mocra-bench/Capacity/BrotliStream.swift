internal import CBrotli

/// Makes Brotli streams that start with uncompressed bytes, which can be overwritten for each response.
enum BrotliStream {
    /// Where the uncompressed bytes start.
    static let headerBytes: Int = 3
    private static let windowBits: UInt32 = 22
    /// Servers use a low quality for dynamic pages.
    private static let quality: UInt32 = 4

    /// Nil if memory runs out.
    static func encode(stored: [UInt8], compressed page: [UInt8]) -> [UInt8]? {
        precondition(1...65_536 ~= stored.count)
        guard let encoder = unsafe BrotliEncoderCreateInstance(nil, nil, nil) else { return nil }
        defer { unsafe BrotliEncoderDestroyInstance(encoder) }
        unsafe BrotliEncoderSetParameter(encoder, BROTLI_PARAM_QUALITY, quality)
        unsafe BrotliEncoderSetParameter(encoder, BROTLI_PARAM_LGWIN, windowBits)
        // With an offset, the encoder writes no stream header and never refers to the earlier bytes.
        unsafe BrotliEncoderSetParameter(encoder, BROTLI_PARAM_STREAM_OFFSET, UInt32(stored.count))

        // WBITS, and then MLEN and ISUNCOMPRESSED of the first meta-block (RFC 7932, 9.1 and 9.2).
        var header: Int = Int(windowBits - 17) << 1 | 1
        header |= (stored.count - 1) << 7
        header |= 1 << 23
        var stream: [UInt8] = (0..<headerBytes).map { UInt8(truncatingIfNeeded: header >> (8 * $0)) }
        stream += stored
        return unsafe page.withUnsafeBufferPointer { input -> [UInt8]? in
            var next = input.baseAddress
            var remaining = input.count
            while unsafe BrotliEncoderIsFinished(encoder) == 0 {
                var count = 0
                let status = unsafe BrotliEncoderCompressStream(
                    encoder, BROTLI_OPERATION_FINISH, &remaining, &next, &count, nil, nil)
                guard status != 0 else { return nil }
                let output = unsafe BrotliEncoderTakeOutput(encoder, &count)
                unsafe stream.append(contentsOf: UnsafeBufferPointer(start: output, count: count))
            }
            return stream
        }
    }
}

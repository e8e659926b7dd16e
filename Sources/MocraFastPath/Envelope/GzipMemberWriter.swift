import CZlib

/// Compresses content of any size into one gzip member (RFC 1952), a piece at a time.
///
/// Isolation: one thread at a time.
@safe package struct GzipMemberWriter: ~Copyable {
    private static let stepBytes: Int = 256 << 10

    private let stream: UnsafeMutablePointer<z_stream>

    /// Nil when there is no memory.
    ///
    /// - Parameter level: From 0, which only stores the content, to 9.
    package init?(level: Int32) {
        let stream = UnsafeMutablePointer<z_stream>.allocate(capacity: 1)
        unsafe stream.initialize(to: z_stream())
        // A 15-bit window. Adding 16 selects the gzip format.
        let status = unsafe deflateInit2_(
            stream, level, Z_DEFLATED, 15 + 16, 8, Z_DEFAULT_STRATEGY, ZLIB_VERSION,
            Int32(MemoryLayout<z_stream>.size))
        unsafe self.stream = stream
        guard status == Z_OK else { return nil }
    }

    deinit {
        unsafe deflateEnd(stream)
        unsafe stream.deallocate()
    }

    /// Returns the member's next bytes, which may be none. The piece must be below 4 GiB.
    package mutating func add(_ piece: [UInt8], isLast: Bool = false) -> [UInt8] {
        var output: [UInt8] = []
        unsafe piece.withUnsafeBufferPointer { input in
            unsafe stream.pointee.next_in = UnsafeMutablePointer(mutating: input.baseAddress)
            unsafe stream.pointee.avail_in = UInt32(input.count)
            repeat {
                output += unsafe [UInt8](unsafeUninitializedCapacity: Self.stepBytes) { buffer, count in
                    unsafe stream.pointee.next_out = buffer.baseAddress
                    unsafe stream.pointee.avail_out = UInt32(Self.stepBytes)
                    let status = unsafe deflate(stream, isLast ? Z_FINISH : Z_NO_FLUSH)
                    precondition(status != Z_STREAM_ERROR, "the member has ended")
                    count = unsafe Self.stepBytes - Int(stream.pointee.avail_out)
                }
            } while unsafe stream.pointee.avail_out == 0
        }
        return output
    }
}

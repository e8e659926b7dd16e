import CZlib

/// The codings of the demo site's pages and pictures.
package enum Compression {
    /// One gzip member without name or time, so that equal input gives equal output.
    package static func gzip(_ input: [UInt8]) -> [UInt8] { compressed(input, windowBits: MAX_WBITS + 16) }

    /// The `deflate` content coding of RFC 9110 section 8.4.1.2: DEFLATE inside the zlib wrapping.
    package static func zlib(_ input: [UInt8]) -> [UInt8] { compressed(input, windowBits: MAX_WBITS) }

    package static func crc32(_ input: [UInt8]) -> UInt32 { UInt32(unsafe crc32_z(0, input, input.count)) }

    private static func compressed(_ input: [UInt8], windowBits: CInt) -> [UInt8] {
        // zlib keeps the stream's address between calls.
        unsafe withUnsafeTemporaryAllocation(of: z_stream.self, capacity: 1) { memory in
            guard let stream = memory.baseAddress else { preconditionFailure("no memory for zlib") }
            unsafe stream.initialize(to: z_stream())
            let status = unsafe deflateInit2_(
                stream, Z_BEST_SPEED, Z_DEFLATED, windowBits, 8, Z_DEFAULT_STRATEGY, ZLIB_VERSION,
                CInt(MemoryLayout<z_stream>.size))
            precondition(status == Z_OK, "no memory for zlib")
            defer { unsafe deflateEnd(stream) }
            let capacity = Int(unsafe deflateBound(stream, uLong(input.count)))
            return unsafe [UInt8](unsafeUninitializedCapacity: capacity) { output, count in
                unsafe input.withUnsafeBufferPointer { input in
                    unsafe stream.pointee.next_in = UnsafeMutablePointer(mutating: input.baseAddress)
                    unsafe stream.pointee.avail_in = uInt(input.count)
                    unsafe stream.pointee.next_out = output.baseAddress
                    unsafe stream.pointee.avail_out = uInt(capacity)
                    let status = unsafe deflate(stream, Z_FINISH)
                    precondition(status == Z_STREAM_END, "zlib exceeded its own bound")
                }
                count = Int(unsafe stream.pointee.total_out)
            }
        }
    }
}

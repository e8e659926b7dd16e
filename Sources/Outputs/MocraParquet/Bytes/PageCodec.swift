internal import CZstd

/// Compresses pages with zstd, and reuses its memory for that.
@safe struct PageCodec: ~Copyable {
    private let context: OpaquePointer

    init(level: Int32 = 3, hasChecksum: Bool = true) {
        guard let context = unsafe ZSTD_createCCtx() else { preconditionFailure("out of memory") }
        unsafe ZSTD_CCtx_setParameter(context, ZSTD_c_compressionLevel, level)
        unsafe ZSTD_CCtx_setParameter(context, ZSTD_c_checksumFlag, hasChecksum ? 1 : 0)
        unsafe self.context = context
    }

    deinit { unsafe ZSTD_freeCCtx(context) }

    mutating func compress(_ content: borrowing ByteBuffer, into output: inout ByteBuffer) {
        let context = unsafe context
        output.append(atMost: ZSTD_compressBound(content.count)) { space in
            let count = unsafe space.withUnsafeMutableBufferPointer { space in
                unsafe content.span.withUnsafeBytes {
                    unsafe ZSTD_compress2(context, space.baseAddress, space.count, $0.baseAddress, $0.count)
                }
            }
            // The output has enough space, so nothing else can fail.
            precondition(ZSTD_isError(count) == 0, "out of memory")
            return count
        }
    }

    /// - Parameter count: The content's length, which the caller has limited.
    static func decompress(_ frame: Bytes, count: Int) throws(ParquetError) -> ByteBuffer {
        let declared = unsafe frame.withUnsafeBytes {
            unsafe ZSTD_getFrameContentSize($0.baseAddress, $0.count)
        }
        guard declared == count else { throw .damaged }
        var content = ByteBuffer()
        var result = 0
        content.append(atMost: count) { space in
            result = unsafe space.withUnsafeMutableBufferPointer { space in
                unsafe frame.withUnsafeBytes {
                    unsafe ZSTD_decompress(space.baseAddress, space.count, $0.baseAddress, $0.count)
                }
            }
            return result == count ? count : 0
        }
        guard result == count else { throw .damaged }
        return content
    }
}

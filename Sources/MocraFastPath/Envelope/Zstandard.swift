// One-shot zstd compression.

import CZstd

/// One frame of zstd (RFC 8878).
package enum Zstandard {
    /// Compresses at the default level. Returns nil if allocation fails.
    static func compress(_ content: Span<UInt8>) -> [UInt8]? {
        let room = ZSTD_compressBound(content.count)
        var isDone = true
        let packed = unsafe [UInt8](unsafeUninitializedCapacity: room) { buffer, count in
            let written = unsafe content.withUnsafeBytes { content in
                unsafe ZSTD_compress(
                    buffer.baseAddress, room, content.baseAddress, content.count, ZSTD_CLEVEL_DEFAULT)
            }
            isDone = ZSTD_isError(written) == 0
            count = isDone ? written : 0
        }
        return isDone ? packed : nil
    }

    /// Decompresses a frame of exactly `byteCount` bytes. Returns nil if it is corrupt or has another size.
    ///
    /// The frame's declared size is checked before allocating. That does not stop a bomb that declares its
    /// true size, so the caller must limit `byteCount`.
    static func decompress(_ packed: Span<UInt8>, byteCount: Int) -> [UInt8]? {
        let told = unsafe packed.withUnsafeBytes {
            unsafe ZSTD_getFrameContentSize($0.baseAddress, $0.count)
        }
        guard told == UInt64(byteCount) else { return nil }
        var isDone = true
        let content = unsafe [UInt8](unsafeUninitializedCapacity: byteCount) { buffer, count in
            let written = unsafe packed.withUnsafeBytes { packed in
                unsafe ZSTD_decompress(buffer.baseAddress, byteCount, packed.baseAddress, packed.count)
            }
            isDone = ZSTD_isError(written) == 0 && written == byteCount
            count = isDone ? written : 0
        }
        return isDone ? content : nil
    }

    /// The compressed length of the first frame. Nil if it is incomplete.
    package static func firstFrameLength(of packed: Span<UInt8>) -> Int? {
        let length = unsafe packed.withUnsafeBytes {
            unsafe ZSTD_findFrameCompressedSize($0.baseAddress, $0.count)
        }
        return ZSTD_isError(length) == 0 ? length : nil
    }

    /// Decompresses the first frame. Returns nil if it is corrupt, exceeds `byteCountMax` or declares no
    /// size.
    package static func firstFrame(of packed: Span<UInt8>, byteCountMax: Int) -> [UInt8]? {
        let (length, told) = unsafe packed.withUnsafeBytes { packed in
            unsafe (
                ZSTD_findFrameCompressedSize(packed.baseAddress, packed.count),
                ZSTD_getFrameContentSize(packed.baseAddress, packed.count)
            )
        }
        guard ZSTD_isError(length) == 0, told <= UInt64(byteCountMax) else { return nil }
        return decompress(packed.extracting(0..<length), byteCount: Int(told))
    }
}

// Compresses content into independent frames. A file of them decodes as one stream and can be truncated after
// any frame. This is the only Swift file that imports libdeflate.

import CDeflate
import CZstd

/// Compresses each chunk into a gzip member (RFC 1952) or zstd frame (RFC 8878), with a checksum.
///
/// Ownership: owns the library's working memory, about a megabyte. Isolation: one thread at a time.
@safe package struct FramePacker: ~Copyable {
    /// The format of the frames.
    package enum Format: Sendable {
        case gzip
        case zstd
    }

    private let format: Format
    private let gzip: OpaquePointer?
    private let zstd: OpaquePointer?

    /// - Parameter level: The library's compression level, or nil for its default.
    /// - Returns: nil if allocation fails.
    package init?(_ format: Format, level: Int32? = nil) {
        self.format = format
        switch format {
        case .gzip:
            unsafe gzip = libdeflate_alloc_compressor(level ?? 6)
            unsafe zstd = nil
            if unsafe gzip == nil { return nil }
        case .zstd:
            unsafe gzip = nil
            unsafe zstd = ZSTD_createCCtx()
            guard let zstd = unsafe zstd else { return nil }
            let level = level ?? ZSTD_CLEVEL_DEFAULT
            unsafe ZSTD_CCtx_setParameter(zstd, ZSTD_c_compressionLevel, level)
            unsafe ZSTD_CCtx_setParameter(zstd, ZSTD_c_checksumFlag, 1)
        }
    }

    deinit {
        if let gzip = unsafe gzip { unsafe libdeflate_free_compressor(gzip) }
        if let zstd = unsafe zstd { unsafe ZSTD_freeCCtx(zstd) }
    }

    /// Appends one frame of `content`, which may be empty. Returns false and appends nothing if allocation
    /// fails.
    package mutating func pack(_ content: Span<UInt8>, into frames: inout [UInt8]) -> Bool {
        let room =
            switch format {
            case .gzip: unsafe libdeflate_gzip_compress_bound(gzip, content.count)
            case .zstd: ZSTD_compressBound(content.count)
            }
        var isDone = true
        let frame = unsafe [UInt8](unsafeUninitializedCapacity: room) { buffer, count in
            count = unsafe content.withUnsafeBytes { content in
                unsafe pack(content, into: buffer)
            }
            isDone = count > 0
        }
        frames += frame
        return isDone
    }

    /// Returns the frame's length; 0 for a failure, since no frame is empty.
    private func pack(_ content: UnsafeRawBufferPointer, into buffer: UnsafeMutableBufferPointer<UInt8>)
        -> Int
    {
        switch format {
        case .gzip:
            return unsafe libdeflate_gzip_compress(
                gzip, content.baseAddress, content.count, buffer.baseAddress, buffer.count)
        case .zstd:
            let written = unsafe ZSTD_compress2(
                zstd, buffer.baseAddress, buffer.count, content.baseAddress, content.count)
            return ZSTD_isError(written) == 0 ? written : 0
        }
    }
}

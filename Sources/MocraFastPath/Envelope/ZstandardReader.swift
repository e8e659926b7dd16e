import CZstd

/// Streams the frames of a zstd file, with any window that `zstd --long` writes.
///
/// Memory: the window's pages are touched only as output is produced, so the caller must limit the output.
@safe package final class ZstandardReader {
    package struct Failure: Error {
        package let reason: String
    }

    private static let outputBytesMax: Int = 128 << 10

    private let context: OpaquePointer
    /// Whether the input so far ends with a complete frame.
    package private(set) var isAtFrameEnd: Bool = false

    /// Nil if allocation fails.
    package init?(windowLogMax: Int32? = nil) {
        guard let context = unsafe ZSTD_createDCtx() else { return nil }
        unsafe self.context = context
        let windowLogMax = windowLogMax ?? ZSTD_dParam_getBounds(ZSTD_d_windowLogMax).upperBound
        unsafe ZSTD_DCtx_setParameter(context, ZSTD_d_windowLogMax, windowLogMax)
    }

    deinit { unsafe ZSTD_freeDCtx(context) }

    /// Abandons the current frame, and keeps the dictionary.
    package func restart() {
        unsafe ZSTD_DCtx_reset(context, ZSTD_reset_session_only)
        isAtFrameEnd = false
    }

    /// Uses a copy of the dictionary from the next frame on. False if it is invalid.
    package func load(dictionary: [UInt8]) -> Bool {
        restart()
        return ZSTD_isError(unsafe ZSTD_DCtx_loadDictionary(context, dictionary, dictionary.count)) == 0
    }

    /// Consumes some of `input`. Call it with an empty one at the end, until it returns nothing.
    package func read(_ input: inout ArraySlice<UInt8>) throws(Failure) -> [UInt8] {
        var status = 0
        var consumed = 0
        let content = unsafe [UInt8](unsafeUninitializedCapacity: Self.outputBytesMax) { buffer, count in
            var target = unsafe ZSTD_outBuffer(dst: buffer.baseAddress, size: Self.outputBytesMax, pos: 0)
            unsafe input.withUnsafeBytes { bytes in
                var source = unsafe ZSTD_inBuffer(src: bytes.baseAddress, size: bytes.count, pos: 0)
                status = unsafe ZSTD_decompressStream(context, &target, &source)
                consumed = unsafe source.pos
            }
            count = unsafe target.pos
        }
        guard ZSTD_isError(status) == 0 else {
            throw Failure(reason: unsafe String(cString: ZSTD_getErrorName(status)))
        }
        input = input.dropFirst(consumed)
        if consumed > 0 || !content.isEmpty { isAtFrameEnd = status == 0 }
        return content
    }
}

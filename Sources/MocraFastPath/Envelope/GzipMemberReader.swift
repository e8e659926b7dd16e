// Decompresses gzip files in which each member is a separate record.

import CZlib

/// Decompresses a gzip file (RFC 1952) one member at a time, and reports where each ends.
///
/// Any input yields content or `isCorrupt`, in time linear in input and output, with a 32 KiB window.
/// Isolation: one thread at a time.
@safe package struct GzipMemberReader: ~Copyable {
    /// The result of one `read`.
    package struct Progress: Sendable, Equatable {
        /// The number of input bytes consumed.
        package var consumed = 0
        /// The member ended with a valid checksum. Remaining input belongs to the next one.
        package var isEnd = false
        /// The input is not gzip or is corrupt, so the member cannot be read further.
        package var isCorrupt = false
    }

    private let stream: UnsafeMutablePointer<z_stream>

    /// Nil when there is no memory.
    package init?() {
        let stream = UnsafeMutablePointer<z_stream>.allocate(capacity: 1)
        unsafe stream.initialize(to: z_stream())
        // A 15-bit window. Adding 16 accepts only the gzip format.
        let status = unsafe inflateInit2_(
            stream, 15 + 16, ZLIB_VERSION, Int32(MemoryLayout<z_stream>.size))
        unsafe self.stream = stream
        guard status == Z_OK else { return nil }
    }

    deinit {
        unsafe inflateEnd(stream)
        unsafe stream.deallocate()
    }

    /// Resets the decoder for a new member, abandoning the current one.
    package mutating func restart() {
        unsafe inflateReset(stream)
    }

    /// Decompresses part of the member and appends at most `room` bytes, which must be positive.
    package mutating func read(
        _ input: Span<UInt8>, into content: inout [UInt8], room: Int
    ) -> Progress {
        var progress = Progress()
        let piece = unsafe [UInt8](unsafeUninitializedCapacity: room) { buffer, count in
            unsafe input.withUnsafeBufferPointer { input in
                unsafe stream.pointee.next_in = UnsafeMutablePointer(mutating: input.baseAddress)
                unsafe stream.pointee.avail_in = UInt32(clamping: input.count)
                unsafe stream.pointee.next_out = buffer.baseAddress
                unsafe stream.pointee.avail_out = UInt32(clamping: room)
                let status = unsafe inflate(stream, Z_NO_FLUSH)
                progress.consumed = unsafe min(input.count, Int(UInt32.max)) - Int(stream.pointee.avail_in)
                progress.isEnd = status == Z_STREAM_END
                // `Z_BUF_ERROR` means only that input or output space ran out.
                progress.isCorrupt = status != Z_OK && status != Z_STREAM_END && status != Z_BUF_ERROR
                count = unsafe min(room, Int(UInt32.max)) - Int(stream.pointee.avail_out)
            }
        }
        content += piece
        return progress
    }
}

internal import Glibc

package enum ParquetError: Error, Equatable {
    /// A schema, checkpoint or file is damaged, or another program wrote it.
    case damaged
    /// A line exceeds `ParquetEncoder.Options.lineBytesMax`.
    case oversizedLine
    case system(errno: Int32)
}

/// A regular file, whose descriptor belongs to the caller.
struct ParquetFile {
    let descriptor: Int32

    func size() throws(ParquetError) -> Int {
        var status = stat()
        guard unsafe fstat(descriptor, &status) == 0 else { throw .system(errno: errno) }
        return status.st_size
    }

    func write(_ bytes: Bytes, at offset: Int) throws(ParquetError) {
        var done = 0
        while done < bytes.count {
            let count = unsafe bytes.extracting(done..<bytes.count).withUnsafeBytes {
                unsafe pwrite(descriptor, $0.baseAddress, $0.count, offset + done)
            }
            guard count > 0 || count < 0 && errno == EINTR else {
                throw .system(errno: count == 0 ? EIO : errno)
            }
            done += max(count, 0)
        }
    }

    func read(_ range: Range<Int>) throws(ParquetError) -> ByteBuffer {
        guard range.lowerBound >= 0, try range.upperBound <= size() else { throw .damaged }
        var bytes = ByteBuffer()
        while bytes.count < range.count {
            let offset = range.lowerBound + bytes.count
            var count = 0
            bytes.append(atMost: range.upperBound - offset) { space in
                count = unsafe space.withUnsafeMutableBufferPointer {
                    unsafe pread(descriptor, $0.baseAddress, $0.count, offset)
                }
                return max(count, 0)
            }
            if count == 0 { throw .damaged }
            if count < 0, errno != EINTR { throw .system(errno: errno) }
        }
        return bytes
    }

    func cut(to length: Int) throws(ParquetError) {
        guard ftruncate(descriptor, length) == 0 else { throw .system(errno: errno) }
    }
}

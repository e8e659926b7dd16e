import Glibc

/// An open file, which is closed with this object. Its calls block.
package final class FileDescriptor: Sendable {
    package struct Failure: Error, Sendable {
        package let code: Int32
        /// Why an encrypted file cannot be unlocked.
        package var cause: (any Error)?

        package init(_ code: Int32) { self.code = code }

        package var reason: String { cause.map { "\($0)" } ?? DataKeys.reason(code) }
    }

    package let number: Int32
    /// Encrypts and decrypts the content; nil for a plain file.
    package let sealed: SealedFile?

    /// Takes over a descriptor. A negative number is minus an error code.
    package init(owning number: Int32, sealed: SealedFile? = nil) throws(Failure) {
        guard number >= 0 else { throw Failure(-number) }
        (self.number, self.sealed) = (number, sealed)
    }

    package convenience init(_ path: String, flags: Int32, mode: UInt32 = 0o666) throws(Failure) {
        let number = unsafe open(path, flags | O_CLOEXEC, mode)
        guard number >= 0 else { throw Failure(errno) }
        let sealed: SealedFile?
        do throws(Failure) {
            sealed = try SealedFile.attach(to: number, path: path)
        } catch {
            close(number)
            throw error
        }
        try self.init(owning: number, sealed: sealed)
    }

    /// Opens a file for reading its bytes as they are on disk.
    package static func raw(_ path: String) throws(Failure) -> FileDescriptor {
        let number = unsafe open(path, O_RDONLY | O_CLOEXEC | O_NONBLOCK)
        return try FileDescriptor(owning: number < 0 ? -errno : number)
    }

    deinit { close(number) }

    package func write(_ bytes: [UInt8]) throws(Failure) {
        if let sealed { return try sealed.append(bytes) }
        try write(span: bytes.span)
    }

    package func write(span bytes: Span<UInt8>) throws(Failure) {
        if let sealed { return try sealed.append(unsafe bytes.withUnsafeBufferPointer { unsafe Array($0) }) }
        var written = 0
        while written < bytes.count {
            let count = unsafe bytes.extracting(written...).withUnsafeBytes {
                unsafe Glibc.write(number, $0.baseAddress, $0.count)
            }
            if count < 0, errno == EINTR { continue }
            guard count > 0 else { throw Failure(count < 0 ? errno : EIO) }
            written += count
        }
    }

    /// Reads up to `bytesMax` bytes; fewer only at the end of the file.
    package func read(from offset: Int = 0, bytesMax: Int) throws(Failure) -> [UInt8] {
        if let sealed { return try sealed.read(from: offset, bytesMax: bytesMax) }
        var bytes: [UInt8] = []
        var buffer = [UInt8](repeating: 0, count: max(0, min(bytesMax, 1 << 16)))
        while bytes.count < bytesMax {
            let wanted = min(buffer.count, bytesMax - bytes.count)
            let count = unsafe pread(number, &buffer, wanted, offset + bytes.count)
            if count < 0, errno == EINTR { continue }
            guard count >= 0 else { throw Failure(errno) }
            if count == 0 { break }
            bytes += buffer[..<count]
        }
        return bytes
    }

    package func sync() throws(Failure) {
        guard fsync(number) == 0 else { throw Failure(errno) }
    }
}

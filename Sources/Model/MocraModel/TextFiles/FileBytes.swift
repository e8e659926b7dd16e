import Glibc

/// The bytes of a file or a pipe, from its current position.
package final class FileBytes {
    package let name: String
    /// How many bytes `next` has returned.
    private(set) var count: Int = 0

    private let descriptor: Int32
    private let closesDescriptor: Bool
    private var buffer: [UInt8] = [UInt8](repeating: 0, count: 1 << 16)
    private var peeked: [UInt8] = []
    private var hasEnded: Bool = false
    /// Set for a file that mocra has encrypted, with the offset of its next bytes.
    private var sealed: (file: SealedFile, offset: Int)?

    package convenience init(path: String) throws(TextFileError) {
        guard !path.utf8.contains(0) else { throw Self.systemError(EINVAL, path) }
        let descriptor = unsafe open(path, O_RDONLY | O_CLOEXEC)
        guard descriptor >= 0 else { throw Self.systemError(errno, path) }
        self.init(descriptor: descriptor, name: path, closesDescriptor: true)
        try decryptIfSealed()
    }

    /// Call it before the first read, for a file whose name is its path.
    package func decryptIfSealed() throws(TextFileError) {
        do throws(FileDescriptor.Failure) {
            sealed = try SealedFile.attach(to: descriptor, path: name).map { ($0, 0) }
        } catch {
            throw Self.systemError(error.code, name)
        }
    }

    package init(descriptor: Int32, name: String, closesDescriptor: Bool = false) {
        self.descriptor = descriptor
        self.name = name
        self.closesDescriptor = closesDescriptor
    }

    deinit {
        if closesDescriptor { close(descriptor) }
    }

    /// The size of a regular file; 0 for a pipe.
    var size: Int {
        var status = stat()
        return unsafe fstat(descriptor, &status) == 0 ? status.st_size : 0
    }

    /// The next bytes, without consuming them. Fewer only at the end.
    func peek(_ count: Int) throws(TextFileError) -> ArraySlice<UInt8> {
        while peeked.count < count, !hasEnded { peeked += try read() }
        return peeked.prefix(count)
    }

    /// Waits for the next bytes. Empty at the end.
    package func next() throws(TextFileError) -> [UInt8] {
        let bytes = peeked.isEmpty && !hasEnded ? try read() : exchange(&peeked, with: [])
        count += bytes.count
        return bytes
    }

    /// Waits up to `waitMs` for input, and returns whether `next` can be called without blocking.
    func isReady(waitMs: Int) -> Bool {
        var request = pollfd(fd: descriptor, events: Int16(POLLIN), revents: 0)
        guard peeked.isEmpty, !hasEnded else { return true }
        return unsafe poll(&request, 1, Int32(waitMs)) > 0
    }

    private func read() throws(TextFileError) -> [UInt8] {
        if let (file, offset) = sealed {
            do throws(FileDescriptor.Failure) {
                let bytes = try file.read(from: offset, bytesMax: buffer.count)
                sealed?.offset += bytes.count
                hasEnded = bytes.isEmpty
                return bytes
            } catch {
                throw Self.systemError(error.code, name)
            }
        }
        while true {
            let count = unsafe buffer.withUnsafeMutableBytes { [descriptor] in
                unsafe Glibc.read(descriptor, $0.baseAddress, $0.count)
            }
            if count >= 0 {
                hasEnded = count == 0
                return Array(buffer[..<count])
            }
            if errno == EAGAIN {
                var request = pollfd(fd: descriptor, events: Int16(POLLIN), revents: 0)
                unsafe poll(&request, 1, -1)
            } else if errno != EINTR {
                throw Self.systemError(errno, name)
            }
        }
    }

    private static func systemError(_ code: Int32, _ path: String) -> TextFileError {
        TextFileError(
            path: path, reason: "the file cannot be read: \(FileDescriptor.Failure(code).reason)",
            isMissing: code == ENOENT)
    }
}

import Glibc

/// Reads a text file or pipe in blocks of whole lines.
package final class TextReader {
    let name: String
    private(set) var isAtEnd = false

    private let descriptor: Int32
    private let closesDescriptor: Bool
    private let bytesMax: Int
    private var bytesRead = 0
    private var decoder: LineDecoder
    private var buffer = [UInt8](repeating: 0, count: 1 << 16)

    /// Opens a file or pipe.
    package convenience init(path: String, bytesMax: Int) throws(TextFileError) {
        guard !path.utf8.contains(0) else { throw Self.systemError(EINVAL, path) }
        let descriptor = unsafe open(path, O_RDONLY | O_CLOEXEC)
        guard descriptor >= 0 else { throw Self.systemError(errno, path) }
        self.init(descriptor: descriptor, name: path, bytesMax: bytesMax, closesDescriptor: true)
    }

    package init(descriptor: Int32, name: String, bytesMax: Int, closesDescriptor: Bool = false) {
        (self.descriptor, self.closesDescriptor) = (descriptor, closesDescriptor)
        (self.name, self.bytesMax) = (name, bytesMax)
        decoder = LineDecoder(name: name)
    }

    deinit {
        if closesDescriptor { close(descriptor) }
    }

    /// Whole lines as `LineDecoder` returns them: at least `countMin` bytes, unless the file ends first.
    func read(countMin: Int) throws(TextFileError) -> [UInt8] {
        var status = stat()
        if bytesRead == 0, unsafe fstat(descriptor, &status) == 0, status.st_size > bytesMax {
            throw tooLarge
        }
        var text: [UInt8] = []
        while text.count < countMin, !isAtEnd {
            let count = try fillBuffer()
            bytesRead += count
            guard bytesRead <= bytesMax else { throw tooLarge }
            isAtEnd = count < buffer.count
            text += try decoder.decode(isAtEnd ? Array(buffer[..<count]) : buffer, isLast: isAtEnd)
        }
        return text
    }

    /// The lines that one read of a pipe completes. Nil if nothing came in time.
    func readAvailable(waitMs: Int) throws(TextFileError) -> [UInt8]? {
        var request = pollfd(fd: descriptor, events: Int16(POLLIN), revents: 0)
        guard unsafe poll(&request, 1, Int32(waitMs)) > 0 else { return nil }
        let count = unsafe buffer.withUnsafeMutableBytes { [descriptor] in
            unsafe Glibc.read(descriptor, $0.baseAddress, $0.count)
        }
        if count < 0, errno == EINTR || errno == EAGAIN { return nil }
        guard count >= 0 else { throw Self.systemError(errno, name) }
        isAtEnd = count == 0
        return try decoder.decode(Array(buffer[..<count]), isLast: isAtEnd)
    }

    /// Returns less than the buffer's size only at the end of the file.
    private func fillBuffer() throws(TextFileError) -> Int {
        var filled = 0
        while filled < buffer.count {
            let count = unsafe buffer.withUnsafeMutableBytes { [descriptor] bytes in
                let free = unsafe UnsafeMutableRawBufferPointer(rebasing: bytes[filled...])
                return unsafe Glibc.read(descriptor, free.baseAddress, free.count)
            }
            if count < 0, errno == EINTR { continue }
            guard count >= 0 else { throw Self.systemError(errno, name) }
            if count == 0 { break }
            filled += count
        }
        return filled
    }

    private var tooLarge: TextFileError {
        TextFileError(path: name, reason: "the file is larger than \(bytesMax >> 20) MiB")
    }

    private static func systemError(_ code: Int32, _ path: String) -> TextFileError {
        TextFileError(
            path: path, reason: "the file cannot be read: \(SmallFile.Failure(code: code).reason)",
            isMissing: code == ENOENT)
    }
}

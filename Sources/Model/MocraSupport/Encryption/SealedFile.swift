import Glibc
import Synchronization

/// Reads and appends to an open file in the `SealedFormat`. Offsets and sizes are those of the content.
///
/// A file has one writer at a time, and any number of readers.
///
/// Ownership: the caller's descriptor must stay open while this is used. Isolation: any thread; calls block.
/// Errors: an error code, for which `DataKeys.reason` has the message.
package final class SealedFile: Sendable {
    package typealias Failure = FileDescriptor.Failure

    private struct State {
        /// Nil until the file has a header.
        var format: SealedFormat?
        var size = 0
        /// Where the last authentic frame ends in the file.
        var end = 0
        var fileBytes = 0
        var ending = SealedFormat.Ending.clean
        var cached: (index: Int, block: SealedFormat.Block)?
    }

    private let descriptor: Int32
    /// Encrypts a file that has no header yet. A header names its own key.
    private let key: DataKey?
    private let state = Mutex(State())

    package init(_ descriptor: Int32, key: DataKey?) throws(Failure) {
        (self.descriptor, self.key) = (descriptor, key)
        try state.withLock { state throws(Failure) in try refresh(&state) }
    }

    /// Wraps a descriptor for encrypted access. Nil if the file is to be used unencrypted. A write-only
    /// descriptor is reopened for reading as well.
    package static func attach(to descriptor: Int32, path: String) throws(Failure) -> SealedFile? {
        var status = stat()
        guard DataKeys.isActive, unsafe fstat(descriptor, &status) == 0, status.st_mode & S_IFMT == S_IFREG
        else { return nil }
        let access = fcntl(descriptor, F_GETFL) & O_ACCMODE
        guard let key = DataKeys.key(for: path) else {
            guard access == O_RDONLY, SealedFormat.keyID(in: try head(of: descriptor)) != nil else {
                return nil
            }
            return try SealedFile(descriptor, key: nil)
        }
        if access == O_WRONLY {
            let both = unsafe open(path, O_RDWR | O_CLOEXEC)
            guard both >= 0 else { throw Failure(errno) }
            defer { close(both) }
            guard dup2(both, descriptor) >= 0, fcntl(descriptor, F_SETFD, FD_CLOEXEC) == 0 else {
                throw Failure(errno)
            }
        }
        return try SealedFile(descriptor, key: key)
    }

    /// A file's first bytes as they are on disk, enough to identify its format and key.
    package static func head(of descriptor: Int32) throws(Failure) -> [UInt8] {
        try raw(descriptor, at: 0, count: SealedFormat.headerBytes)
    }

    package var size: Int { state.withLock { $0.size } }

    /// Whether the file ends cleanly after its content, or in a torn or damaged frame.
    package var ending: SealedFormat.Ending { state.withLock { $0.ending } }

    /// Reads up to `bytesMax` bytes; fewer only at the end of the file.
    package func read(from offset: Int = 0, bytesMax: Int) throws(Failure) -> [UInt8] {
        try state.withLock { state throws(Failure) in
            if bytesMax > state.size - offset { try refresh(&state) }
            if bytesMax > state.size - offset, state.ending == .damaged { throw Failure(EBADMSG) }
            var result: [UInt8] = []
            while result.count < bytesMax, offset + result.count < state.size {
                let next = offset + result.count
                let (_, block, end) = try block(containing: next, &state)
                result += block.content[next - block.start..<end - block.start].prefix(
                    bytesMax - result.count)
            }
            return result
        }
    }

    /// Appends all of the bytes, or none.
    package func append(_ bytes: [UInt8]) throws(Failure) {
        guard !bytes.isEmpty else { return }
        try state.withLock { state throws(Failure) in
            guard state.ending != .damaged else { throw Failure(EBADMSG) }
            try write(bytes, &state)
        }
    }

    /// Shortens the content to `length` bytes. After a crash during the call, at least that many remain.
    package func truncate(to length: Int) throws(Failure) {
        try state.withLock { state throws(Failure) in
            guard 0...state.size ~= length else { throw Failure(EINVAL) }
            guard length > 0 else {
                state.format = nil
                return try cut(at: 0, size: 0, &state)
            }
            guard length < state.size else { return try cut(at: state.end, size: length, &state) }
            let (index, block, _) = try block(containing: length - 1, &state)
            guard let frame = block.frames.last(where: { $0.range.lowerBound < length }) else {
                throw Failure(EBADMSG)
            }
            try cut(at: Self.position(ofBlock: index) + frame.end, size: length, &state)
            if frame.range.upperBound != length { try write([], &state) }
        }
    }

    // MARK: Writing

    private func cut(at position: Int, size: Int, _ state: inout State) throws(Failure) {
        guard position == state.fileBytes || ftruncate(descriptor, position) == 0 else {
            throw Failure(errno)
        }
        state = State(format: state.format, size: size, end: position, fileBytes: position)
    }

    private func write(_ content: [UInt8], _ state: inout State) throws(Failure) {
        try cut(at: state.end, size: state.size, &state)
        guard let format = state.format ?? key.map(SealedFormat.init) else { throw Failure(ENOKEY) }
        let position = max(state.end, SealedFormat.headerBytes)
        guard let frames = format.frames(content, offset: state.size, position: position) else {
            throw Failure(EIO)
        }
        let bytes = state.format == nil ? format.header + frames : frames
        var written = 0
        while written < bytes.count {
            let count = unsafe bytes[written...].withUnsafeBytes {
                unsafe pwrite(descriptor, $0.baseAddress, $0.count, state.end + written)
            }
            if count < 0, errno == EINTR { continue }
            guard count > 0 else {
                let failure = Failure(count < 0 ? errno : EIO)
                if ftruncate(descriptor, state.end) != 0 { state.fileBytes += written }
                throw failure
            }
            written += count
        }
        let end = state.end + written
        state = State(format: format, size: state.size + content.count, end: end, fileBytes: end)
    }

    // MARK: Reading

    /// Finds the end of the content, if the file has changed.
    private func refresh(_ state: inout State) throws(Failure) {
        var status = stat()
        guard unsafe fstat(descriptor, &status) == 0 else { throw Failure(errno) }
        guard status.st_size != state.fileBytes else { return }
        var found = State(fileBytes: status.st_size)
        let header = try Self.head(of: descriptor)
        guard header.count == SealedFormat.headerBytes, let id = SealedFormat.keyID(in: header) else {
            let start = try Self.raw(descriptor, at: 0, count: SealedFormat.blockBytes)
            let isPartial = header.starts(with: SealedFormat.magic.prefix(header.count))
            guard isPartial || start.allSatisfy({ $0 == 0 }) else { throw Failure(EMEDIUMTYPE) }
            found.ending = start.isEmpty ? .clean : .torn
            state = found
            return
        }
        guard let key = DataKeys.key(withID: id) else { throw Failure(ENOKEY) }
        let format = SealedFormat(key, header: header)
        (found.format, found.end) = (format, SealedFormat.headerBytes)
        for index in (0...Self.index(ofBlockEndingAt: found.fileBytes)).reversed() {
            let position = Self.position(ofBlock: index)
            let count = max(0, min(SealedFormat.blockBytes, found.fileBytes - position))
            let block = format.decode(try Self.raw(descriptor, at: position, count: count))
            found.ending = max(found.ending, block.ending)
            guard let last = block.frames.last else { continue }
            (found.size, found.end, found.cached) = (
                last.range.upperBound, position + last.end, (index, block)
            )
            break
        }
        state = found
    }

    /// The block with the byte at `offset`, and the offset at which its valid content ends.
    private func block(containing offset: Int, _ state: inout State) throws(Failure)
        -> (index: Int, block: SealedFormat.Block, end: Int)
    {
        var index = 0
        var high = Self.index(ofBlockEndingAt: state.end)
        var end = state.size
        while index < high {
            let middle = (index + high + 1) / 2
            let position = Self.position(ofBlock: middle)
            let prefix = try Self.raw(descriptor, at: position, count: SealedFormat.prefixBytes)
            let start = SealedFormat.range(in: prefix)?.lowerBound ?? .max
            if start <= offset { index = middle } else { (high, end) = (middle - 1, min(end, start)) }
        }
        if state.cached?.index != index, let format = state.format {
            let position = Self.position(ofBlock: index)
            let bytes = try Self.raw(descriptor, at: position, count: SealedFormat.blockBytes)
            state.cached = (index, format.decode(bytes))
        }
        guard let block = state.cached?.block, 0..<block.content.count ~= offset - block.start else {
            throw Failure(EBADMSG)
        }
        return (index, block, min(end, block.start + block.content.count))
    }

    private static func position(ofBlock index: Int) -> Int {
        SealedFormat.headerBytes + index * SealedFormat.blockBytes
    }

    private static func index(ofBlockEndingAt position: Int) -> Int {
        max(0, position - SealedFormat.headerBytes - 1) / SealedFormat.blockBytes
    }

    /// Reads bytes as they are on disk; fewer only at the end of the file.
    package static func raw(_ descriptor: Int32, at position: Int, count: Int) throws(Failure) -> [UInt8] {
        var bytes = [UInt8](repeating: 0, count: count)
        var filled = 0
        while filled < count {
            let read = unsafe bytes.withUnsafeMutableBytes {
                unsafe pread(descriptor, $0.baseAddress! + filled, count - filled, position + filled)
            }
            if read < 0, errno == EINTR { continue }
            guard read >= 0 else { throw Failure(errno) }
            if read == 0 { break }
            filled += read
        }
        bytes.removeLast(count - filled)
        return bytes
    }
}

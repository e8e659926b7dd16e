#if canImport(Glibc)
internal import Glibc
#elseif canImport(Musl)
internal import Musl
#else
internal import Darwin
#endif

/// A piece of a request's body.
enum UploadSegment: Sendable {
    case bytes([UInt8])
    case file(String)
}

extension [UploadSegment] {
    /// Appends a segment, joining neighbours that are both in memory.
    mutating func add(_ segment: UploadSegment) {
        guard case .bytes(let more) = segment, case .bytes(var joined)? = last else { return append(segment) }
        removeLast()
        joined += more
        append(.bytes(joined))
    }
}

/// Reads a body of bytes and files, without blocking a loop or the cooperative pool. It has at most one file
/// open.
///
/// Guard of `@unchecked Sendable`: touched only on `queue`.
final class SegmentReader: @unchecked Sendable {
    private static let chunkBytes = 128 << 10
    /// A body of up to this size goes out with its head, before a server can respond and stop reading.
    private static let smallBytesMax = 32 << 10

    private let queue: FileQueue = FileQueue()
    /// What is left to read, each with its length at the start.
    private var segments: ArraySlice<(UploadSegment, length: Int)> = []
    private var offset = 0
    private var descriptor: Int32?

    static func supply(_ segments: [UploadSegment], to request: inout FetchRequest) async throws(FetchError) {
        let reader = SegmentReader()
        let length = try await reader.queue.run { () throws(FetchError) in try reader.measure(segments) }
        if length <= smallBytesMax {
            request.body = try await reader.queue.run { () throws(FetchError) in try reader.rest() }
            return
        }
        request.content = FetchContent(length: length) {
            try await reader.queue.run { () throws(FetchError) in try reader.next() }
        }
    }

    deinit { closeFile() }

    private func measure(_ all: [UploadSegment]) throws(FetchError) -> Int {
        for segment in all {
            switch segment {
            case .bytes(let bytes): segments.append((segment, bytes.count))
            case .file(let path):
                segments.append((segment, try openFile(path)))
                closeFile()
            }
        }
        return segments.reduce(0) { $0 + $1.length }
    }

    private func rest() throws(FetchError) -> [UInt8] {
        var bytes: [UInt8] = []
        while let chunk = try next() { bytes += chunk }
        return bytes
    }

    private func next() throws(FetchError) -> [UInt8]? {
        while let first = segments.first, offset == first.length {
            segments.removeFirst()
            offset = 0
            closeFile()
        }
        guard let (segment, length) = segments.first else { return nil }
        let count = min(length - offset, Self.chunkBytes)
        let chunk =
            switch segment {
            case .bytes(let bytes): Array(bytes[offset..<(offset + count)])
            case .file(let path): try read(path, length: length, count: count)
            }
        offset += chunk.count
        return chunk
    }

    private func read(_ path: String, length: Int, count: Int) throws(FetchError) -> [UInt8] {
        if descriptor == nil, try openFile(path) < length { throw Self.fault(path, "it has become shorter") }
        var chunk = [UInt8](repeating: 0, count: count)
        var got: Int
        repeat {
            got = unsafe pread(descriptor ?? -1, &chunk, count, off_t(offset))
        } while got < 0 && errno == EINTR
        guard got > 0 else { throw Self.fault(path, got == 0 ? "it has become shorter" : errnoText) }
        chunk.removeLast(count - got)
        return chunk
    }

    /// Returns the file's size.
    private func openFile(_ path: String) throws(FetchError) -> Int {
        guard !path.utf8.contains(0) else { throw Self.fault(path, "its name contains a NUL") }
        // Without O_NONBLOCK, opening a FIFO would wait for its writer.
        let opened = unsafe open(path, O_RDONLY | O_CLOEXEC | O_NONBLOCK)
        guard opened >= 0 else { throw Self.fault(path, errnoText) }
        descriptor = opened
        var facts = stat()
        guard unsafe fstat(opened, &facts) == 0, facts.st_mode & S_IFMT == S_IFREG else {
            throw Self.fault(path, "it is not a regular file")
        }
        return Int(facts.st_size)
    }

    private func closeFile() {
        if let descriptor = descriptor.take() { close(descriptor) }
    }

    private static func fault(_ path: String, _ reason: String) -> FetchError {
        .final(.config, "FILE", "the file \(path.debugDescription) cannot be sent: \(reason)")
    }
}

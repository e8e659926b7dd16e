import MocraFastPath
package import Synchronization

/// Streams the content of a compressed list.
package protocol Decompressor: AnyObject {
    /// The name of the file within an archive. It is known once `next` has returned.
    var entryName: String? { get }

    /// The next bytes, at most a few MiB. Empty at the end.
    func next() throws(TextFileError) -> [UInt8]
}

package enum ListCompression: Sendable {
    case gzip, zstd, zip

    package typealias Opener =
        @Sendable (FileBytes, _ bytesMax: Int) throws(TextFileError) -> any Decompressor

    /// Opens a ZIP archive. The program sets it, so that the engine needs no archive library.
    package static let opener: Mutex<Opener?> = Mutex(nil)

    /// Nil for a file that does not start with the signature of one of the formats.
    ///
    /// - Parameter head: Its first four bytes.
    package init?(head: [UInt8]) {
        // A file from pzstd starts with a skippable frame.
        let isSkippable = head.count == 4 && head[0] & 0xF0 == 0x50 && head[1...] == [0x2A, 0x4D, 0x18]
        switch head {
        case _ where head.starts(with: [0x1F, 0x8B]): self = .gzip
        case [0x28, 0xB5, 0x2F, 0xFD],
            _ where isSkippable:
            self = .zstd
        case [0x50, 0x4B, 3, 4], [0x50, 0x4B, 5, 6]: self = .zip
        default: return nil
        }
    }

    func open(_ file: FileBytes, bytesMax: Int) throws(TextFileError) -> any Decompressor {
        if self == .gzip { return try GzipDecompressor(file) }
        if self == .zstd { return try ZstdDecompressor(file) }
        guard let open = Self.opener.withLock({ $0 }) else {
            throw TextFileError(path: file.name, reason: "this program reads no \(self) files: decompress it")
        }
        return try open(file, bytesMax)
    }
}

/// Uses zlib, because libarchive does not verify the checksum of gzip.
private final class GzipDecompressor: Decompressor {
    /// This much input gives at most 4 MiB.
    private static let stepBytes: Int = 4 << 10

    private let file: FileBytes
    private var inflater: GzipInflater
    private var input: ArraySlice<UInt8> = []
    private var isFinished: Bool = false

    var entryName: String? { nil }

    init(_ file: FileBytes) throws(TextFileError) {
        self.file = file
        do {
            // These limits are effectively off, because `TextReader` enforces its own.
            inflater = try GzipInflater(decodedBytesMax: 1 << 50, ratioMax: 2_000)
        } catch {
            throw TextFileError(path: file.name, reason: "there is no memory to decompress it")
        }
    }

    func next() throws(TextFileError) -> [UInt8] {
        var content: [UInt8] = []
        while content.isEmpty, !isFinished {
            if input.isEmpty { input = try file.next()[...] }
            let piece = Array(input.prefix(Self.stepBytes))
            input = input.dropFirst(piece.count)
            isFinished = piece.isEmpty
            do throws(GzipInflaterError) {
                if !isFinished {
                    try inflater.feed(piece.span, into: &content)
                } else if try !inflater.finish(into: &content) {
                    throw .corrupt
                }
            } catch {
                throw TextFileError(path: file.name, reason: "the gzip data is damaged or cut off")
            }
        }
        return content
    }
}

/// Uses libzstd, because libarchive refuses windows above 128 MiB.
private final class ZstdDecompressor: Decompressor {
    private let file: FileBytes
    private let reader: ZstandardReader
    private var input: ArraySlice<UInt8> = []

    var entryName: String? { nil }

    init(_ file: FileBytes) throws(TextFileError) {
        guard let reader = ZstandardReader() else {
            throw TextFileError(path: file.name, reason: "there is no memory to decompress it")
        }
        self.file = file
        self.reader = reader
    }

    func next() throws(TextFileError) -> [UInt8] {
        let damage = "the zstd data is damaged or cut off"
        while true {
            if input.isEmpty { input = try file.next()[...] }
            let isLast = input.isEmpty
            do throws(ZstandardReader.Failure) {
                let content = try reader.read(&input)
                if !content.isEmpty || isLast && reader.isAtFrameEnd { return content }
            } catch {
                throw TextFileError(path: file.name, reason: "\(damage) (\(error.reason))")
            }
            if isLast { throw TextFileError(path: file.name, reason: damage) }
        }
    }
}

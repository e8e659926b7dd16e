// Source: the WARC Format 1.1, annex on compression, and IIPC's Zstandard Compression for WARC Files 1.0.

import MocraFastPath

/// Decompresses an archive one member at a time. A member is a gzip member or a zstd frame.
struct WARCDecompressor: ~Copyable {
    enum Format: String {
        case gzip, zstd

        /// Nil for a plain file.
        init?(fileStartingWith head: [UInt8]) {
            guard let compression = ListCompression(head: Array(head.prefix(4))), compression != .zip else {
                return nil
            }
            self = compression == .gzip ? .gzip : .zstd
        }

        /// The first bytes of a member that may have a record.
        var signature: [UInt8] { self == .gzip ? [0x1F, 0x8B, 8] : [0x28, 0xB5, 0x2F, 0xFD] }
    }

    /// The skippable frame with a dictionary: this signature, its length in four bytes, and its content.
    static let dictionarySignature: [UInt8] = [0x5D, 0x2A, 0x4D, 0x18]
    static let dictionaryBytesMax: Int = 32 << 20
    /// A window of 128 MiB, which is also the default limit of the `zstd` command.
    private static let windowLog: Int32 = 27
    private static let pieceBytes: Int = 64 << 10

    let format: Format
    private var gzip: GzipMemberReader?
    private var zstd: ZstandardReader?

    /// Nil if allocation fails.
    init?(_ format: Format) {
        self.format = format
        gzip = format == .gzip ? GzipMemberReader() : nil
        zstd = format == .zstd ? ZstandardReader(windowLogMax: Self.windowLog) : nil
        guard gzip != nil || zstd != nil else { return nil }
    }

    /// Abandons the current member.
    mutating func restart() {
        gzip?.restart()
        zstd?.restart()
    }

    /// Decompresses a part of the current member. Returns whether it has ended, or why it cannot be read.
    mutating func read(_ input: [UInt8], at position: inout Int, into content: inout [UInt8])
        -> (isEnd: Bool, problem: String?)
    {
        guard let zstd else {
            let piece = input.span.extracting(position..<input.count)
            let progress = gzip?.read(piece, into: &content, room: Self.pieceBytes)
            position += progress?.consumed ?? 0
            return (progress?.isEnd == true, progress?.isCorrupt == false ? nil : "the gzip data is corrupt")
        }
        var rest = input[position...]
        do {
            content += try zstd.read(&rest)
        } catch {
            return (false, "the zstd data cannot be read (\(error.reason))")
        }
        position = rest.startIndex
        return (zstd.isAtFrameEnd, nil)
    }

    /// Uses a dictionary, which may itself be compressed, for the following frames. False if it is invalid.
    func load(dictionary stored: ArraySlice<UInt8>) -> Bool {
        guard stored.starts(with: Format.zstd.signature) else {
            return zstd?.load(dictionary: Array(stored)) == true
        }
        guard let reader = ZstandardReader(windowLogMax: Self.windowLog) else { return false }
        var rest = stored
        var dictionary: [UInt8] = []
        while !reader.isAtFrameEnd {
            guard !rest.isEmpty, dictionary.count <= Self.dictionaryBytesMax,
                let piece = try? reader.read(&rest)
            else { return false }
            dictionary += piece
        }
        return zstd?.load(dictionary: dictionary) == true
    }
}

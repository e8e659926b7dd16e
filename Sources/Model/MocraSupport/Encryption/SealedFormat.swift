/// The layout of an encrypted file outside RocksDB. It can be appended to, truncated and read at any offset.
///
/// ```
/// file:   magic (8) | key id (8) | salt (16) | blocks of 64 KiB
/// block:  frames | zeros, where no frame fits
/// frame:  length (2) | its complement (2) | offset in the content (8) | nonce (12) | ciphertext | tag (16)
/// ```
/// Frames are AES-256-GCM under a key that is derived from the header. No frame crosses a block, so a reader
/// finds an offset by binary search. A frame that begins inside the previous one cuts that short, so a
/// truncation never rewrites committed bytes. Numbers have their lowest byte first.
package struct SealedFormat: Sendable {
    /// How a block, or a file, ends. Worse endings compare higher.
    package enum Ending: Sendable, Comparable {
        case clean
        /// Ends in an incomplete frame or in zeros, as after a crash.
        case torn
        case damaged
    }

    /// The authentic frames of a block, up to the first that is not.
    struct Block {
        /// The offset of `content` in the file's content.
        var start = 0
        var content: [UInt8] = []
        /// Each frame's range in the file's content, and its end in the block.
        var frames: [(range: Range<Int>, end: Int)] = []
        var ending = Ending.clean
    }

    package static let magic: [UInt8] = [0x89] + Array("mocraF1".utf8)
    package static let headerBytes = 32
    static let blockBytes = 1 << 16
    static let prefixBytes = 12
    private static let overheadBytes = prefixBytes + DataKey.overheadBytes
    /// The most content that one frame holds, which then fills its block. Units: bytes.
    package static let frameBytesMax = blockBytes - overheadBytes

    package let header: [UInt8]
    private let key: DataKey

    /// Starts a new file.
    package init(_ key: DataKey) {
        self.init(key, header: Self.magic + key.id + DataKey.randomBytes(16))
    }

    init(_ key: DataKey, header: [UInt8]) { (self.header, self.key) = (header, key.derive("file", header)) }

    /// The id of the key that a file's first bytes name; nil if the file does not have this format.
    package static func keyID(in head: [UInt8]) -> [UInt8]? {
        guard head.starts(with: magic), head.count >= magic.count + DataKey.idBytes else { return nil }
        return Array(head.dropFirst(magic.count).prefix(DataKey.idBytes))
    }

    /// The size of a file whose content was encoded in multiples of `frameBytesMax`.
    package static func fileBytes(for count: Int) -> Int {
        headerBytes + count + (count + frameBytesMax - 1) / frameBytesMax * overheadBytes
    }

    /// Encodes content as at least one frame. Nil if OpenSSL fails.
    ///
    /// - Parameter position: Where the result goes in the file.
    package func frames(_ content: [UInt8], offset: Int, position: Int) -> [UInt8]? {
        var (result, done) = ([UInt8](), 0)
        repeat {
            var room = Self.blockBytes - (position - Self.headerBytes + result.count) % Self.blockBytes
            if room <= Self.overheadBytes {
                result += repeatElement(0, count: room)
                room = Self.blockBytes
            }
            let count = min(content.count - done, room - Self.overheadBytes)
            let prefix = Self.bytes(count, 2) + Self.bytes(~count, 2) + Self.bytes(offset + done, 8)
            guard let sealed = key.seal(Array(content[done..<done + count]), context: prefix) else {
                return nil
            }
            result += prefix
            result += sealed
            done += count
        } while done < content.count
        return result
    }

    func decode(_ bytes: [UInt8]) -> Block {
        var (block, position) = (Block(), 0)
        while position < bytes.count {
            guard Self.blockBytes - position > Self.overheadBytes else {
                if bytes[position...].contains(where: { $0 != 0 }) { block.ending = .damaged }
                break
            }
            let prefix = Array(bytes[position...].prefix(Self.prefixBytes))
            let frame = Self.range(in: prefix)
            let end = position + (frame.map { Self.overheadBytes + $0.count } ?? Self.prefixBytes)
            guard let frame, end <= bytes.count,
                let content = key.open(Array(bytes[position + Self.prefixBytes..<end]), context: prefix)
            else {
                let isTorn = bytes.dropFirst(end - 1).allSatisfy { $0 == 0 }
                block.ending = isTorn ? .torn : .damaged
                break
            }
            if block.frames.isEmpty { block.start = frame.lowerBound }
            let kept = frame.lowerBound - block.start
            guard 0...block.content.count ~= kept else {
                block.ending = .damaged
                break
            }
            block.content.removeLast(block.content.count - kept)
            block.content += content
            block.frames.append((frame, end))
            position = end
        }
        return block
    }

    /// The range of the content that a frame's prefix claims. It is not authenticated yet.
    static func range(in prefix: [UInt8]) -> Range<Int>? {
        guard prefix.count == prefixBytes else { return nil }
        let (count, offset) = (number(prefix[0..<2]), number(prefix[4...]))
        guard count ^ number(prefix[2..<4]) == 0xFFFF, 0..<1 << 60 ~= offset else { return nil }
        return offset..<offset + count
    }

    private static func bytes(_ number: Int, _ count: Int) -> [UInt8] {
        (0..<count).map { UInt8(truncatingIfNeeded: number >> (8 * $0)) }
    }

    private static func number(_ bytes: ArraySlice<UInt8>) -> Int {
        bytes.reversed().reduce(0) { $0 << 8 | Int($1) }
    }
}

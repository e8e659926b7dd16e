internal import Glibc

/// A body of any size, in bounded memory. Saved files, tar members, WARC records and documents for conversion
/// are all read from one.
///
/// Guard of `@unchecked Sendable`: its writer awaits each call before the next, and has finished before
/// anybody reads it.
package final class BodySpool: @unchecked Sendable {
    package typealias Failure = FileDescriptor.Failure

    /// A body up to this size that arrives at once needs no file.
    package static let heldBytesMax: Int = 512 << 10
    package static let pieceBytes: Int = 1 << 20

    package private(set) var size: Int = 0
    /// Nil while the body is in memory. It is open for reading and writing.
    package private(set) var file: FileDescriptor?
    private var held: [UInt8] = []

    package init() {}

    /// A path to the file, which works while the spool exists.
    package var path: String? { file.map { "/proc/self/fd/\($0.number)" } }

    /// Takes a whole body without a file. False if it is too large, or the spool has a file already.
    package func hold(_ body: [UInt8]) -> Bool {
        guard file == nil, body.count <= Self.heldBytesMax else { return false }
        held = body
        size = body.count
        return true
    }

    /// Appends to the file, and returns it. Blocks.
    @discardableResult
    package func write(_ bytes: [UInt8], creating create: () throws(Failure) -> FileDescriptor)
        throws(Failure)
        -> FileDescriptor
    {
        let target = if let file { file } else { try create() }
        file = target
        try target.write(bytes)
        size += bytes.count
        return target
    }

    /// Up to `bytesMax` bytes; fewer only at the end of the body. Blocks.
    package func read(from offset: Int = 0, bytesMax: Int) throws(Failure) -> [UInt8] {
        let count = min(bytesMax, size - offset)
        guard let file else { return count == size ? held : Array(held[offset..<offset + count]) }
        let piece = try file.read(from: offset, bytesMax: count)
        guard piece.count == count else { throw Failure(EIO) }
        return piece
    }

    /// Blocks.
    package func forEachPiece(_ take: ([UInt8]) throws(Failure) -> Void) throws(Failure) {
        for offset in stride(from: 0, to: size, by: Self.pieceBytes) {
            try take(try read(from: offset, bytesMax: Self.pieceBytes))
        }
    }
}

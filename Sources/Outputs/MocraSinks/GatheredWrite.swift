import Glibc

/// Writes several arrays with one system call, without joining them first.
enum GatheredWrite {
    /// Below `IOV_MAX`, and few enough for a thread's stack.
    static let piecesMax: Int = 128

    /// Returns how many bytes were written, which is 0 after an error.
    static func attempt(_ pieces: [[UInt8]], to descriptor: Int32) -> Int {
        var lent: [iovec] = unsafe []
        return max(0, unsafe write(pieces.prefix(piecesMax), to: descriptor, lent: &lent))
    }

    /// An array lends its address only to a closure, so this recurses until `lent` has all pieces.
    private static func write(_ pieces: ArraySlice<[UInt8]>, to descriptor: Int32, lent: inout [iovec]) -> Int
    {
        guard let piece = pieces.first else { return unsafe writev(descriptor, lent, Int32(lent.count)) }
        return unsafe piece.withUnsafeBytes { bytes in
            unsafe lent.append(iovec(iov_base: .init(mutating: bytes.baseAddress), iov_len: bytes.count))
            return unsafe write(pieces.dropFirst(), to: descriptor, lent: &lent)
        }
    }
}

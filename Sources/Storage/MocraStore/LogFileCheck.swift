// Checks the framing of RocksDB's write-ahead logs and MANIFEST before RocksDB reads them, because it
// mistakes some corruption for a torn tail.

import Glibc

/// Distinguishes a log with a torn tail from a corrupt one.
///
/// A log is a sequence of 32 KiB blocks. A record never crosses a block, so a larger write is split:
///
///     | checksum, 4 bytes | length, 2 bytes | type, 1 byte | as many bytes as length says |
///
/// The checksum (masked CRC-32C) covers the type and the bytes. RocksDB verifies it, except in two cases
/// where one flipped bit would silently end the log and drop all later commits:
/// 1. A length past the end of the file, which it treats as a torn record.
/// 2. A recycled-log type, which it treats as leftovers of an older log. mocra never recycles logs.
///
/// Source: RocksDB 7.8, `db/log_format.h`, `db/log_reader.cc`.
struct LogFileCheck {
    /// Damage, and where it is.
    struct Fault: Equatable, CustomStringConvertible {
        var offset: Int
        var reason: String

        var description: String { "\(reason) at byte \(offset)" }
    }

    private static let blockBytes = 32 << 10
    private static let headerBytes = 7
    private static let typeMax = 4

    /// Verifies each record's checksum as well, which RocksDB does when it reads the log.
    var verifiesChecksums = false
    /// The key of an encrypted store.
    var key: DataKey?

    /// Returns the first corruption. Nil if the log is intact, has only a torn tail, or no longer exists.
    func fault(in path: String) throws(StoreError) -> Fault? {
        if let key { return try fault(in: path, StoreCipher(key)) }
        let descriptor = unsafe open(path, O_RDONLY | O_CLOEXEC)
        if descriptor < 0, errno == ENOENT { return nil }
        guard descriptor >= 0 else { throw StoreError(errno: errno, path: path, what: "cannot be read") }
        defer { close(descriptor) }
        var block = [UInt8](repeating: 0, count: Self.blockBytes)
        var start = 0
        while true {
            let count = try read(descriptor, &block, path)
            if count == 0 { return nil }
            if let fault = fault(in: block[..<count]) {
                return Fault(offset: start + fault.offset, reason: fault.reason)
            }
            if count < Self.blockBytes { return nil }
            start += count
        }
    }

    private func fault(in path: String, _ cipher: StoreCipher) throws(StoreError) -> Fault? {
        var (found, start) = (Fault?.none, 0)
        do throws(FileDescriptor.Failure) {
            try cipher.forEachPiece(of: try .raw(path), isLog: true, pieceBytes: Self.blockBytes) { block in
                found = fault(in: block[...]).map { Fault(offset: start + $0.offset, reason: $0.reason) }
                start += block.count
                return found == nil
            }
        } catch {
            if error.code == EBADMSG { return Fault(offset: 0, reason: "invalid encryption header") }
            guard error.code == ENOENT else {
                throw StoreError(errno: error.code, path: path, what: "cannot be read")
            }
        }
        return found
    }

    /// Returns a block's first corruption. A short block is the last one of the log.
    func fault(in block: ArraySlice<UInt8>) -> Fault? {
        let isLast = block.count < Self.blockBytes
        var offset = 0
        while offset + Self.headerBytes <= block.count {
            let header = block.startIndex + offset
            let length = Int(block[header + 4]) | Int(block[header + 5]) << 8
            let type = Int(block[header + 6])
            if length == 0, type == 0 { return zeroFault(block, from: offset) }
            guard 1...Self.typeMax ~= type else {
                return Fault(offset: offset, reason: "unknown record type \(type)")
            }
            let body = header + Self.headerBytes - 1
            if offset + Self.headerBytes + length > block.count {
                guard isLast, !isWholeRecord(block[header...]) else {
                    return Fault(offset: offset, reason: "invalid record length")
                }
                return nil
            }
            if verifiesChecksums,
                Self.masked(Self.checksum(of: block[body...body + length])) != checksum(at: header, block)
            {
                return Fault(offset: offset, reason: "record checksum mismatch")
            }
            offset += Self.headerBytes + length
        }
        return nil
    }

    /// RocksDB skips the rest of a block after a zero header, so the rest must be zero too.
    private func zeroFault(_ block: ArraySlice<UInt8>, from offset: Int) -> Fault? {
        block[(block.startIndex + offset)...].allSatisfy { $0 == 0 }
            ? nil : Fault(offset: offset, reason: "missing record type")
    }

    /// Whether a prefix of an overlong record matches its checksum. If so, the record is complete and its
    /// length is corrupt; no prefix of a torn record would match.
    private func isWholeRecord(_ rest: ArraySlice<UInt8>) -> Bool {
        let wanted = checksum(at: rest.startIndex, rest)
        var crc: UInt32 = ~0
        for byte in rest[(rest.startIndex + Self.headerBytes - 1)...] {
            crc = Self.table[Int(UInt8(truncatingIfNeeded: crc) ^ byte)] ^ (crc >> 8)
            if Self.masked(~crc) == wanted { return true }
        }
        return false
    }

    private func checksum(at index: Int, _ block: ArraySlice<UInt8>) -> UInt32 {
        (0..<4).reduce(0) { $0 | UInt32(block[index + $1]) << (8 * UInt32($1)) }
    }

    private func read(
        _ descriptor: Int32, _ block: inout [UInt8], _ path: String
    ) throws(StoreError) -> Int {
        var filled = 0
        while filled < block.count {
            let count = unsafe block.withUnsafeMutableBytes { buffer in
                unsafe Glibc.read(descriptor, buffer.baseAddress! + filled, buffer.count - filled)
            }
            if count < 0, errno == EINTR { continue }
            guard count >= 0 else { throw StoreError(errno: errno, path: path, what: "cannot be read") }
            if count == 0 { break }
            filled += count
        }
        return filled
    }

    static func checksum(of bytes: ArraySlice<UInt8>) -> UInt32 {
        ~bytes.reduce(~0) { crc, byte in
            table[Int(UInt8(truncatingIfNeeded: crc) ^ byte)] ^ (crc >> 8)
        }
    }

    static func masked(_ checksum: UInt32) -> UInt32 {
        (checksum >> 15 | checksum << 17) &+ 0xa282_ead8
    }

    /// CRC-32C (Castagnoli), reflected polynomial.
    private static let table: [UInt32] = (0..<256).map { byte in
        (0..<8).reduce(UInt32(byte)) { crc, _ in crc & 1 == 1 ? crc >> 1 ^ 0x82f6_3b78 : crc >> 1 }
    }
}

import COpenSSL
import MocraEngine
import MocraFastPath
import Synchronization

/// Compresses and encrypts the records of a journal, and so detects damaged ones and those of other clusters.
///
/// ```
/// version (1 byte, 1) | cluster (8) | salt (16) | nonce (12) | zstd frame in AES-256-GCM | tag (16)
/// ```
/// Each instance draws a salt, and the record key is SHA-256 of the cluster's key, the salt and the shard.
/// The nonce can therefore be a counter.
final class SealedJournalLog: JournalLog {
    private struct Sealer: ~Copyable {
        var packer: FramePacker? = FramePacker(.zstd, level: 1)
        var count: UInt64 = 0
    }

    private static let headerBytes: Int = 37
    private static let tagBytes: Int = 16
    /// Far above the size of a record's chunk.
    private static let recordBytesMax: Int = 16 << 20

    /// Identifies the cluster without revealing its key.
    let cluster: UInt64
    private let base: any JournalLog
    private let key: [UInt8]
    private let shard: UInt8
    private let prefix: [UInt8]
    private let salt: [UInt8] = (0..<16).map { _ in .random(in: 0...255) }
    private let sealer: Mutex<Sealer> = Mutex(Sealer())

    init(_ base: any JournalLog, key: [UInt8], shard: Int) {
        self.base = base
        self.key = key
        self.shard = UInt8(shard)
        prefix = [1] + Self.sha256(key).prefix(8)
        cluster = Self.cluster(withKey: key)
    }

    static func cluster(withKey key: [UInt8]) -> UInt64 {
        sha256(key).prefix(8).reduce(0) { $0 << 8 | UInt64($1) }
    }

    func offsets() throws(JournalError) -> Range<Int64> { try base.offsets() }

    func trim(before offset: Int64) throws(JournalError) { try base.trim(before: offset) }

    func append(_ record: [UInt8]) throws(JournalError) -> Int64 {
        var frame: [UInt8] = []
        let count = sealer.withLock { sealer -> UInt64? in
            sealer.count += 1
            return sealer.packer?.pack(record.span, into: &frame) == true ? sealer.count : nil
        }
        guard let count else { throw .unavailable("out of memory for compression") }
        let nonce = (0..<12).map { UInt8(truncatingIfNeeded: count >> (8 * $0)) }
        var tag = [UInt8](repeating: 0, count: Self.tagBytes)
        guard let sealed = crypt(frame, salt: salt, nonce: nonce, tag: &tag, encrypts: true) else {
            throw .unavailable("OpenSSL cannot encrypt with AES-256-GCM: check its configuration")
        }
        return try base.append(prefix + salt + nonce + sealed + tag)
    }

    func read(from offset: Int64) throws(JournalError) -> [[UInt8]] {
        try base.read(from: offset).enumerated().map { index, bytes throws(JournalError) in
            try unseal(bytes, at: offset + Int64(index))
        }
    }

    private func unseal(_ bytes: [UInt8], at offset: Int64) throws(JournalError) -> [UInt8] {
        let corrupt = JournalError.damaged("the journal's record at offset \(offset) is corrupt")
        guard bytes.count >= Self.headerBytes + Self.tagBytes, bytes[0] == 1 else { throw corrupt }
        guard bytes.starts(with: prefix) else { throw .foreign }
        var tag = Array(bytes.suffix(Self.tagBytes))
        let sealed = Array(bytes.dropFirst(Self.headerBytes).dropLast(Self.tagBytes))
        guard
            let frame = crypt(
                sealed, salt: Array(bytes[9..<25]), nonce: Array(bytes[25..<37]), tag: &tag, encrypts: false),
            let record = Zstandard.firstFrame(of: frame.span, byteCountMax: Self.recordBytesMax)
        else { throw corrupt }
        return record
    }

    /// Nil if OpenSSL fails, or the tag does not match.
    private func crypt(
        _ input: [UInt8], salt: [UInt8], nonce: [UInt8], tag: inout [UInt8], encrypts: Bool
    ) -> [UInt8]? {
        guard let context = unsafe EVP_CIPHER_CTX_new() else { return nil }
        defer { unsafe EVP_CIPHER_CTX_free(context) }
        let recordKey = Self.sha256(key + salt + [shard])
        var output = [UInt8](repeating: 0, count: input.count)
        // GCM writes nothing at the end.
        var (length, rest) = (Int32(0), UInt8(0))
        let tagBytes = Int32(Self.tagBytes)
        guard
            unsafe EVP_CipherInit_ex(context, EVP_aes_256_gcm(), nil, recordKey, nonce, encrypts ? 1 : 0)
                == 1,
            unsafe EVP_CipherUpdate(context, &output, &length, input, Int32(input.count)) == 1,
            unsafe encrypts || EVP_CIPHER_CTX_ctrl(context, EVP_CTRL_AEAD_SET_TAG, tagBytes, &tag) == 1,
            unsafe EVP_CipherFinal_ex(context, &rest, &length) == 1,
            unsafe !encrypts || EVP_CIPHER_CTX_ctrl(context, EVP_CTRL_AEAD_GET_TAG, tagBytes, &tag) == 1
        else {
            ERR_clear_error()
            return nil
        }
        return output
    }

    private static func sha256(_ bytes: [UInt8]) -> [UInt8] {
        var digest = [UInt8](repeating: 0, count: 32)
        let result = unsafe EVP_Digest(bytes, bytes.count, &digest, nil, EVP_sha256(), nil)
        precondition(result == 1, "OpenSSL has no SHA-256")
        return digest
    }
}

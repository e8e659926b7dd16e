import CMocraStoreCipher
import Glibc

/// The encryption of RocksDB's files with one key.
///
/// Guard of `@unchecked Sendable`: the C object is immutable, and lives as long as the process.
@safe package struct StoreCipher: @unchecked Sendable {
    private static let magic: [UInt8] = [0x89] + Array("mocraS1".utf8)
    private static let headerBytes = Int(MOCRA_STORE_CIPHER_HEADER_BYTES)

    private let cipher: OpaquePointer

    init(_ key: DataKey) {
        unsafe cipher = mocra_store_cipher_get(Self.magic + key.id, key.derive("store").bytes)
    }

    /// The id of the key that a file's first bytes name; nil if it is not an encrypted store file.
    package static func keyID(in head: [UInt8]) -> [UInt8]? {
        guard head.starts(with: magic), head.count >= magic.count + DataKey.idBytes else { return nil }
        return Array(head.dropFirst(magic.count).prefix(DataKey.idBytes))
    }

    /// The key of an existing or new store, which is unlocked if necessary. Nil for a plain store.
    static func key(of directory: StoreDirectory) throws(StoreError) -> DataKey? {
        let path = directory.path
        // Without a readable CURRENT the store is new, or opening it reports the damage.
        guard let head = try? FileDescriptor.raw(path + "/CURRENT").read(bytesMax: headerBytes) else {
            return DataKeys.key(forDirectory: path)
        }
        if let id = keyID(in: head) { return try DataDirectory.key(withID: id, near: path) }
        guard let key = DataKeys.key(forDirectory: path) else { return nil }
        guard head.starts(with: "MANIFEST-".utf8) else { return key }
        throw DataDirectory.notEncrypted(path)
    }

    /// The value of RocksDB's option `env`.
    var environment: String { unsafe String(cString: mocra_store_cipher_environment(cipher)) }

    /// Visits the decrypted content of a file in pieces, until `visit` returns false.
    func forEachPiece(
        of file: FileDescriptor, isLog: Bool, pieceBytes: Int,
        _ visit: ([UInt8]) throws(FileDescriptor.Failure) -> Bool
    ) throws(FileDescriptor.Failure) {
        let length = Int(unsafe mocra_store_cipher_length(cipher, file.number, isLog))
        guard length >= 0 else { throw FileDescriptor.Failure(Int32(-length)) }
        let header = try file.read(bytesMax: Self.headerBytes)
        for offset in stride(from: 0, to: length, by: pieceBytes) {
            let count = min(pieceBytes, length - offset)
            let piece = try SealedFile.raw(file.number, at: Self.headerBytes + offset, count: count)
            guard try visit(try apply(to: piece, at: offset, header)) else { return }
        }
    }

    /// Copies a plain file into an empty one.
    func encrypt(_ source: FileDescriptor, to target: FileDescriptor) throws(FileDescriptor.Failure) {
        var header = [UInt8](repeating: 0, count: Self.headerBytes)
        guard unsafe mocra_store_cipher_new_header(cipher, &header) else { throw FileDescriptor.Failure(EIO) }
        try target.write(header)
        var offset = 0
        while case let piece = try SealedFile.raw(source.number, at: offset, count: 1 << 20), !piece.isEmpty {
            try target.write(try apply(to: piece, at: offset, header))
            offset += piece.count
        }
    }

    private func apply(to piece: [UInt8], at offset: Int, _ header: [UInt8]) throws(FileDescriptor.Failure)
        -> [UInt8]
    {
        var bytes = piece
        guard header.count == Self.headerBytes,
            unsafe mocra_store_cipher_apply(cipher, header, UInt64(offset), &bytes, piece.count)
        else { throw FileDescriptor.Failure(EBADMSG) }
        return bytes
    }
}

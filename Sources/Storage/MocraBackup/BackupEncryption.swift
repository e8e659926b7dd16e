import Glibc
import MocraEngine
import MocraFastPath

/// The key of an encrypted directory's backups.
///
/// Encrypted files are copied as they are. The user's readable files in the directory are encrypted on the
/// way, and stored below `folder`.
struct BackupEncryption {
    let keyring: Keyring
    let key: DataKey

    /// The folder's name contains the key id, so an incremental backup never reuses a file that was encrypted
    /// with another key.
    var folder: String { "sealed-" + key.id.hexadecimal }

    /// Unlocks a directory, or the one that a run's directory belongs to. Nil if it is not encrypted.
    static func of(_ path: String) throws(StoreError) -> BackupEncryption? {
        var root = path
        for store in [path + "/store", SharedStore.path(in: path)] {
            guard let id = keyID(ofStore: store) else { continue }
            _ = try DataDirectory.key(withID: id, near: store)
            root = try DataDirectory.root(ofKey: id, near: store) ?? path
        }
        return try DataDirectory.unlock(root).map { BackupEncryption(keyring: $0.keyring, key: $0.key) }
    }

    /// The id of the key that encrypts a store. Nil if the store is not encrypted or cannot be read. A read
    /// error is reported later, when the store is copied.
    static func keyID(ofStore path: String) -> [UInt8]? {
        let head = try? FileDescriptor.raw(path + "/CURRENT").read(bytesMax: SealedFormat.headerBytes)
        return head.flatMap(StoreCipher.keyID)
    }

    /// Returns the file as the backup stores it: a plaintext file is renamed and set to be encrypted.
    func protecting(_ file: SnapshotFile) throws(StoreError) -> SnapshotFile {
        guard try file.isReadable() else { return file }
        var file = file
        (file.name, file.sealing) = (folder + "/" + file.name, SealedFormat(key))
        return file
    }

    /// Decrypts the restored files that were plaintext in the source, and moves them to their original paths.
    func restoreReadable(_ names: [String], in directory: String) throws(StoreError) {
        for name in names where name.hasPrefix(folder + "/") {
            let (source, target) = (directory + "/" + name, directory + name.dropFirst(folder.count))
            try DurableFile.unseal(source)
            try StoreDirectory(FilePaths.folder(of: target)).make()
            guard unsafe rename(source, target) == 0 else {
                throw StoreError(errno: errno, path: target, what: "cannot be written")
            }
        }
    }
}

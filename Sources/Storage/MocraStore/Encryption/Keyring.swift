import FoundationEssentials
import Glibc

/// The file that makes a directory encrypted: its data key, wrapped.
package struct Keyring: Codable, Equatable, Sendable {
    /// A conversion that has begun and not finished.
    package enum Conversion: String, Codable, Sendable {
        case enable, disable
    }

    private enum CodingKeys: String, CodingKey {
        case format, conversion
        case provider = "kms_provider"
        case keyID = "kms_key_id"
        case dataKeyID = "data_key_id"
        case wrappedKey = "wrapped_key"
    }

    package static let fileName = "mocra-key.json"

    private var format = 1
    package let provider: String
    package let keyID: String
    private let dataKeyID: String
    private let wrappedKey: String
    package var conversion: Conversion?

    /// The id of the data key, as in the headers of files.
    var id: [UInt8] { Array(Data(base64Encoded: dataKeyID) ?? Data()) }

    /// Wraps a key, and checks that it can be unwrapped again.
    package init(wrapping key: DataKey, _ settings: EncryptionConfiguration, for directory: String)
        throws(StoreError)
    {
        guard var name = settings.kmsKeyID else {
            throw .io(path: directory, reason: "encryption.kms_key_id is not set")
        }
        if settings.kmsProvider == "local" {
            // Makes the path absolute without resolving links, because a mounted key's link can change its
            // target.
            if !name.hasPrefix("/") { name = (FilePaths.resolved(".") ?? ".") + "/" + name }
            if let root = FilePaths.resolved(directory),
                FilePaths.resolved(name)?.hasPrefix(root + "/") == true
            {
                throw .io(
                    path: name, reason: "the key file is inside the directory that it protects: move it out")
            }
        }
        (provider, keyID, dataKeyID) = (settings.kmsProvider, name, Data(key.id).base64EncodedString())
        do throws(KeyError) {
            let service = try KeyProviders.named(settings.kmsProvider)
            let wrapped = try service.wrap(key, settings)
            guard try service.unwrap(wrapped, settings) == key.bytes else {
                throw KeyError("unwrapping it returns another key")
            }
            wrappedKey = Data(wrapped).base64EncodedString()
        } catch {
            throw .io(path: directory, reason: "the data key cannot be wrapped: \(error.message)")
        }
    }

    /// Nil if the directory has none.
    package static func read(in directory: String) throws(StoreError) -> Keyring? {
        let path = directory + "/" + fileName
        let bytes: [UInt8]
        do throws(FileDescriptor.Failure) {
            bytes = try FileDescriptor(path, flags: O_RDONLY | O_NONBLOCK).read(bytesMax: 1 << 16)
        } catch {
            if error.code == ENOENT || error.code == ENOTDIR { return nil }
            throw StoreError(errno: error.code, path: path, what: "cannot be read")
        }
        guard let keyring = try? JSONDecoder().decode(Keyring.self, from: Data(bytes)), keyring.format == 1
        else {
            throw .io(
                path: path,
                reason: "it is damaged, or a newer mocra wrote it: copy it from a backup, or upgrade")
        }
        return keyring
    }

    package var json: [UInt8] {
        let encoder = JSONEncoder()
        encoder.outputFormatting = [.prettyPrinted, .sortedKeys, .withoutEscapingSlashes]
        guard let data = try? encoder.encode(self) else { preconditionFailure("strings always encode") }
        return Array(data) + [UInt8(ascii: "\n")]
    }

    /// Replaces the file atomically and durably. It belongs to the directory's owner, also if root writes it.
    package func write(in directory: String) throws(StoreError) {
        var owner = stat()
        _ = unsafe stat(directory, &owner)
        owner.st_mode = 0o600
        try DurableFile.convert(directory + "/" + Self.fileName, like: owner) {
            file throws(FileDescriptor.Failure) in
            try file.write(json)
        }
    }

    /// The settings that unwrap the key: those given if they name a key, and otherwise the recorded key.
    package func settings(_ given: EncryptionConfiguration) -> EncryptionConfiguration {
        var settings = given
        settings.isEnabled = true
        if given.kmsKeyID == nil { (settings.kmsProvider, settings.kmsKeyID) = (provider, keyID) }
        return settings
    }

    /// Unwraps the data key.
    package func key(_ given: EncryptionConfiguration, for directory: String) throws(StoreError) -> DataKey {
        let settings = settings(given)
        do throws(KeyError) {
            guard settings.kmsProvider == provider else {
                throw KeyError("encryption.kms_provider is \(settings.kmsProvider)")
            }
            let wrapped = Array(Data(base64Encoded: wrappedKey) ?? Data())
            guard let key = DataKey(bytes: try KeyProviders.named(provider).unwrap(wrapped, settings)),
                key.id == id
            else { throw KeyError("unwrapping returned the wrong key") }
            return key
        } catch {
            throw .io(
                path: directory,
                reason: "it is encrypted, and cannot be unlocked: \(error.message). It needs the"
                    + " \(HumanText.printable(provider)) key \(HumanText.printable(keyID)): check"
                    + " [encryption] or the MOCRA_ENCRYPTION__ variables")
        }
    }
}

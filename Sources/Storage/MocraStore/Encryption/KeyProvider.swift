import Glibc
import Synchronization

/// Wraps data keys with a key that mocra does not store. Calls block.
package protocol KeyProvider: Sendable {
    func wrap(_ key: DataKey, _ settings: EncryptionConfiguration) throws(KeyError) -> [UInt8]
    func unwrap(_ wrapped: [UInt8], _ settings: EncryptionConfiguration) throws(KeyError) -> [UInt8]
}

/// Why a key cannot be wrapped or unwrapped. The message contains no secret.
package struct KeyError: Error {
    package let message: String

    package init(_ message: String) { self.message = message }
}

/// The providers that the program links, by the value of `encryption.kms_provider`.
package enum KeyProviders {
    private static let providers = Mutex<[String: any KeyProvider]>([
        "local": LocalKeyProvider(), "command": CommandKeyProvider(),
    ])

    package static func register(_ provider: any KeyProvider, name: String) {
        providers.withLock { $0[name] = provider }
    }

    static func named(_ name: String) throws(KeyError) -> any KeyProvider {
        guard let provider = providers.withLock({ $0[name] }) else {
            throw KeyError(
                "this program has no key provider \(name.debugDescription); aws-kms needs the mocra command"
                    + " or SinkType.connectors")
        }
        return provider
    }
}

/// Wraps with AES-256-GCM under the 32 bytes of a file.
private struct LocalKeyProvider: KeyProvider {
    private static let context = Array("mocra data key".utf8)

    func wrap(_ key: DataKey, _ settings: EncryptionConfiguration) throws(KeyError) -> [UInt8] {
        guard let wrapped = try read(settings).seal(key.bytes, context: Self.context) else {
            throw KeyError("OpenSSL cannot encrypt with AES-256-GCM: check its configuration")
        }
        return wrapped
    }

    func unwrap(_ wrapped: [UInt8], _ settings: EncryptionConfiguration) throws(KeyError) -> [UInt8] {
        guard let bytes = try read(settings).open(wrapped, context: Self.context) else {
            throw KeyError("\(settings.kmsKeyID ?? "") is the wrong key")
        }
        return bytes
    }

    private func read(_ settings: EncryptionConfiguration) throws(KeyError) -> DataKey {
        let path = settings.kmsKeyID ?? ""
        let bytes: [UInt8]
        do throws(FileDescriptor.Failure) {
            // Opening a FIFO would otherwise wait for a writer.
            bytes = try FileDescriptor(path, flags: O_RDONLY | O_NONBLOCK).read(
                bytesMax: DataKey.byteCount + 1)
        } catch {
            throw KeyError("the key file \(HumanText.printable(path)) cannot be read: \(error.reason)")
        }
        guard let key = DataKey(bytes: bytes) else {
            throw KeyError(
                "the key file \(HumanText.printable(path)) must have exactly 32 bytes, as from `head -c 32"
                    + " /dev/urandom`")
        }
        return key
    }
}

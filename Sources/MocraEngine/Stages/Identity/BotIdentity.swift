package import MocraFastPath

/// Why an identity cannot be made, read or stored. It never quotes the file.
package struct IdentityError: Error, Sendable, Equatable, CustomStringConvertible {
    package let description: String

    init(_ description: String) { self.description = description }
}

/// A crawler's Web Bot Auth identity: the origin that publishes its keys, and those keys.
///
/// Times are seconds since 1970.
package struct BotIdentity: Sendable {
    struct Key: Sendable {
        let pair: SigningKey
        var notBefore: Int64?
        var expires: Int64?
    }

    package static let directoryPath = "/.well-known/http-message-signatures-directory"
    package static let directoryType = "application/http-message-signatures-directory+json"
    /// How long a request's signature is valid. This is longer than a signature is reused, because a signed
    /// request may wait before it is sent.
    static let signatureSeconds: Int64 = 600
    /// How long a key stays published after its successor has taken over.
    private static let overlapSeconds: Int64 = 3_600
    private static let directorySeconds: Int64 = 7 * 86_400
    private static let keysMax: Int = 16

    package let agent: WebURL
    /// Oldest first.
    private var keys: [Key]

    /// An identity with a new key.
    package init(agent: String) throws(IdentityError) {
        (self.agent, keys) = (try Self.origin(agent), [Key(pair: try Self.generateKey())])
    }

    /// Reads the content of an identity file.
    init(json: String) throws(IdentityError) {
        // The parser's error could quote a private key.
        guard let root = try? JSONDocument(json).root, let entries = root["keys"]?.elements,
            (1...Self.keysMax).contains(entries.count)
        else {
            throw IdentityError(
                "it is not a JSON object with 1 to \(Self.keysMax) keys from mocra identity new")
        }
        keys = try entries.map(Self.key)
        agent = try Self.origin(root["agent"]?.text ?? "")
    }

    /// The key that signs now: the newest that is valid for as long as its signatures.
    func signingKey(at now: Int64) -> SigningKey? {
        keys.last { $0.notBefore ?? .min <= now && $0.expires ?? .max >= now + Self.signatureSeconds }?.pair
    }

    /// Adds a key that takes over after a delay, and returns its id. With no delay, it replaces all keys.
    package mutating func rotate(afterSeconds delay: Int64, at now: Int64) throws(IdentityError) -> String {
        let (current, new) = (signingKey(at: now), try Self.generateKey())
        guard delay > 0, let current else {
            keys = [Key(pair: new)]
            return new.id
        }
        // Drops the keys whose `notBefore` is still in the future, since they have signed nothing.
        var kept = published(at: now).filter { $0.notBefore ?? .min <= now }
        for index in kept.indices where kept[index].pair === current || kept[index].expires == nil {
            kept[index].expires = now + delay + Self.overlapSeconds
        }
        keys = kept.suffix(Self.keysMax - 1) + [Key(pair: new, notBefore: now + delay)]
        return new.id
    }

    // MARK: JSON

    /// The content of the identity file, with the private keys.
    func fileContent() -> [UInt8] { json(keys, isPrivate: true) + [UInt8(ascii: "\n")] }

    /// The key directory: a JWK set with the public keys that have not expired.
    package func directory(at now: Int64) -> [UInt8] { json(published(at: now), isPrivate: false) }

    /// The fields that prove possession of each key of the directory.
    ///
    /// - Parameter ending: What follows the directory in the response's body.
    package func directoryHeaders(at now: Int64, ending: String = "") -> [HeaderField] {
        let body = directory(at: now) + ending.utf8
        let digest = "sha-256=:\(Base64.encode(ContentHash(of: body.span).bytes)):"
        let signatures = published(at: now).enumerated().map { index, key in
            MessageSignature(
                label: "binding\(index)", authority: agent.authority, digest: digest,
                seconds: now...now + Self.directorySeconds, key: key.pair)
        }
        return [
            HeaderField("Content-Digest", digest),
            HeaderField("Signature-Input", signatures.map(\.input).joined(separator: ", ")),
            HeaderField("Signature", signatures.map(\.signature).joined(separator: ", ")),
        ]
    }

    private func published(at now: Int64) -> [Key] { keys.filter { $0.expires ?? .max > now } }

    private func json(_ keys: [Key], isPrivate: Bool) -> [UInt8] {
        var writer = JSONWriter()
        writer.beginObject()
        if isPrivate { writer.field("agent", agent.origin) }
        writer.key("keys")
        writer.beginArray()
        for key in keys {
            writer.beginObject()
            writer.field("kty", "OKP")
            writer.field("crv", "Ed25519")
            writer.field("kid", key.pair.id)
            writer.field("x", key.pair.publicText)
            if isPrivate { writer.field("d", key.pair.privateText()) }
            writer.field("use", "sig")
            if let time = key.notBefore { writer.field("nbf", Int(time)) }
            if let time = key.expires { writer.field("exp", Int(time)) }
            writer.endObject()
        }
        writer.endArray()
        writer.endObject()
        return writer.bytes
    }

    private static func key(_ entry: JSONNode) throws(IdentityError) -> Key {
        guard entry["kty"]?.text == "OKP", entry["crv"]?.text == "Ed25519" else {
            throw IdentityError("a key is not an Ed25519 key")
        }
        guard let text = entry["d"]?.text else {
            throw IdentityError("it has only public keys: name the identity file, not the key directory")
        }
        guard let pair = Base64.decodeURLSafe(text).flatMap(SigningKey.init),
            entry["x"]?.text ?? pair.publicText == pair.publicText
        else { throw IdentityError("a key is damaged, or this OpenSSL has no Ed25519") }
        func time(_ name: String) throws(IdentityError) -> Int64? {
            guard let value = entry[name] else { return nil }
            guard let seconds = value.int else { throw IdentityError("a key's \(name) is not an integer") }
            return Int64(seconds)
        }
        return Key(pair: pair, notBefore: try time("nbf"), expires: try time("exp"))
    }

    private static func origin(_ text: String) throws(IdentityError) -> WebURL {
        // A quotation mark in the host would end the string in the `Signature-Agent` header.
        guard let url = try? WebURL(text), url.isSecure, url.href == url.origin + "/",
            !url.host.contains("\"")
        else {
            throw IdentityError(
                "the agent must be an HTTPS origin without a path, such as https://bot.example.org")
        }
        return url
    }

    private static func generateKey() throws(IdentityError) -> SigningKey {
        guard let key = SigningKey(seed: (0..<SigningKey.bytesCount).map { _ in .random(in: 0...255) }) else {
            throw IdentityError("this OpenSSL has no Ed25519")
        }
        return key
    }
}

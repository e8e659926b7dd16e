import MocraConfiguration
import MocraFastPath

/// Where a sink's items go. It comes from the configuration only, never from an item.
struct ClientAddress: Sendable {
    static let defaultTable: String = "items"

    let kind: ClientKind
    /// Names the destination in messages and in a run's state. It has no credentials.
    private(set) var place: String = ""
    private(set) var host: String = ""
    private(set) var port: UInt16 = 0
    private(set) var usesTLS: Bool = false
    /// The database's name, number or path, or the virtual host.
    private(set) var database: String = ""
    /// The table, routing key, topic or stream.
    private(set) var target: String = ""
    private(set) var exchange: String = ""

    init(sqliteFile path: String, table: String) {
        kind = .sqlite
        place = "the table \(table) in \(path)"
        database = path
        target = table
    }

    /// Errors never quote the URL, because a malformed one may contain a password.
    init(_ kind: ClientKind, _ form: ClientKind.URLForm, url: String) throws(RegistryError) {
        self.kind = kind
        guard !url.utf8.contains(UInt8(ascii: "@")) else {
            throw RegistryError(
                "the URL must not contain credentials; pass them in a file, with --output-secret or"
                    + " password_file, and write any other @ as %40")
        }
        let scheme = FilePaths.urlScheme(of: url) ?? ""
        usesTLS = scheme == form.tlsScheme
        port = usesTLS ? form.tlsPort : form.plainPort
        let rest = Array(url.utf8.dropFirst(scheme.utf8.count + "://".count))
        let location = rest.prefix { $0 != UInt8(ascii: "?") }
        let authority = location.prefix { $0 != UInt8(ascii: "/") }
        guard usesTLS || scheme == form.plainScheme, !rest.contains(UInt8(ascii: "#")),
            read(authority: String(decoding: authority, as: UTF8.self)),
            read(path: location.dropFirst(authority.count + 1), query: rest.dropFirst(location.count + 1))
        else {
            throw RegistryError(
                "expected \(form.plainScheme)://HOST[:PORT]\(form.path); \(form.tlsScheme):// uses TLS")
        }
        place = "\(scheme)://" + String(decoding: rest, as: UTF8.self)
    }

    /// Whether the text is not empty and has no control characters.
    static func isName(_ text: String) -> Bool {
        !text.isEmpty && text.unicodeScalars.allSatisfy { $0.properties.generalCategory != .control }
    }

    private mutating func read(authority: String) -> Bool {
        var name = authority[...]
        if !name.hasSuffix("]"), let colon = name.lastIndex(of: ":") {
            guard let number = UInt16(name[colon...].dropFirst()), number > 0 else { return false }
            (name, port) = (name[..<colon], number)
        }
        let isIPv6 = name.hasPrefix("[") && name.hasSuffix("]")
        host = String(isIPv6 ? name.dropFirst().dropLast() : name)
        return !host.isEmpty
            && host.allSatisfy { character in
                guard character.isASCII else { return false }
                if isIPv6 { return character.isHexDigit || ":.".contains(character) }
                return character.isLetter || character.isNumber || ".-_".contains(character)
            }
    }

    private mutating func read(path: ArraySlice<UInt8>, query: ArraySlice<UInt8>) -> Bool {
        if kind == .mqtt {
            guard query.isEmpty, let topic = Self.decoded(path) else { return false }
            target = topic
            return topic.utf8.count <= UInt16.max && topic.utf8.first != UInt8(ascii: "$")
                && !topic.utf8.contains(where: "+#".utf8.contains)
        }
        let parts =
            path.isEmpty ? [] : path.split(separator: UInt8(ascii: "/"), omittingEmptySubsequences: false)
        var names = parts.compactMap(Self.decoded)
        guard names.count == parts.count else { return false }
        if kind == .rabbitmq, !query.isEmpty {
            guard read(routing: query) else { return false }
        } else if kind == .mariadb || kind == .mysql, names.count == 1, query.isEmpty {
            target = Self.defaultTable
        } else {
            guard query.isEmpty, let last = names.popLast() else { return false }
            target = last
        }
        database = names.first ?? (kind == .rabbitmq ? "/" : "")
        guard names.count <= 1 else { return false }
        if kind == .redis {
            // `redis://HOST/0` usually names a database, so it must not become a stream called 0.
            return UInt64(target) == nil && (database.isEmpty || UInt16(database) != nil)
        }
        // AMQP's short strings hold at most 255 bytes. MariaDB's limit for names is lower.
        return [database, target, exchange].allSatisfy { $0.utf8.count <= UInt8.max }
    }

    private mutating func read(routing query: ArraySlice<UInt8>) -> Bool {
        for parameter in query.split(separator: UInt8(ascii: "&")) {
            let name = parameter.prefix { $0 != UInt8(ascii: "=") }
            guard let value = Self.decoded(parameter.dropFirst(name.count + 1)) else { return false }
            switch String(decoding: name, as: UTF8.self) {
            case "exchange" where exchange.isEmpty: exchange = value
            case "routing_key" where target.isEmpty: target = value
            default: return false
            }
        }
        return !exchange.isEmpty
    }

    /// Decodes percent escapes. Returns nil unless the result is a name in UTF-8.
    private static func decoded(_ text: ArraySlice<UInt8>) -> String? {
        PercentEncoding.decoded(exactly: text).flatMap { isName($0) ? $0 : nil }
    }
}

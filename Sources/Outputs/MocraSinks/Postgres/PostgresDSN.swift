// Validates a connection string before libpq uses it, because libpq's errors quote their input.

internal import CLibPQ

/// Connection parameters by libpq keyword.
struct PostgresDSN {
    var parameters: [String: String] = [:]

    /// Reads a URI, or `key=value` pairs on one or more lines. Without a file, libpq's environment applies.
    init(path: String?) throws(TextFileError) {
        if let failure = PostgresLibrary.shared.failure {
            throw TextFileError(path: "Postgres", reason: failure)
        }
        guard let path else { return }
        let file = try TextFile(path: path)
        for (index, line) in file.entries.enumerated() {
            let text = String(line.text[...].trimmed)
            let isURI = text.hasPrefix("postgres://") || text.hasPrefix("postgresql://")
            let bare = String(line.withoutComment)
            // A quoted value may contain a `#`.
            let parsed = isURI ? Self.parse(bare) : Self.parse(text) ?? Self.parse(bare)
            // A one-line DSN can be followed by notes or by an unused alternative.
            if index > 0, isURI || !bare.contains("=") { continue }
            if index == 1, parsed?["host"] != nil, parameters["host"] != nil { break }
            guard let parsed, !parsed.contains(where: Self.mayHoldPassword), !(isURI && Self.hasStrayAt(bare))
            else {
                throw TextFileError(
                    path: path,
                    reason: "line \(line.number) is not a valid Postgres DSN; use key=value pairs, or"
                        + " postgresql://USER:PASSWORD@HOST:PORT/DATABASE with special characters such as"
                        + " @ / % percent-encoded")
            }
            parameters.merge(parsed) { $1 }
            if isURI { break }
        }
    }

    /// Takes ownership of an option array from libpq.
    init(taking options: UnsafeMutablePointer<PQconninfoOption>?) {
        guard var option = unsafe options else { return }
        defer { unsafe libpq.PQconninfoFree(options) }
        while let keyword = unsafe option.pointee.keyword {
            if let value = unsafe option.pointee.val {
                let name = unsafe String(cString: keyword)
                parameters[name] = unsafe String(cString: value)
            }
            unsafe option += 1
        }
    }

    /// The `key='value'` form. Items are UTF-8, whatever the database's encoding or `PGCLIENTENCODING` is.
    var text: String {
        var text = String.UnicodeScalarView()
        for (name, value) in parameters.merging(["client_encoding": "UTF8"], uniquingKeysWith: { $1 }) {
            text += "\(name)='".unicodeScalars
            for scalar in value.unicodeScalars {
                if scalar == "\\" || scalar == "'" { text.append("\\") }
                text.append(scalar)
            }
            text += "' ".unicodeScalars
        }
        return String(text)
    }

    var hostCount: Int { max(list("host").count, list("hostaddr").count, 1) }

    /// The same parameters without one server; nil if no other would remain.
    func removing(host: String, port: String) -> PostgresDSN? {
        guard hostCount > 1 else { return nil }
        let found = (0..<hostCount).first { index in
            let ports = list("port")
            return ["host", "hostaddr"].contains { list($0).dropFirst(index).first == host }
                && (ports.count != hostCount || ports[index] == port || ports[index].isEmpty)
        }
        var remaining = self
        for name in ["host", "hostaddr", "port"] where list(name).count == hostCount {
            var values = list(name)
            values.remove(at: found ?? 0)
            remaining.parameters[name] = values.joined(separator: ",")
        }
        return remaining
    }

    private func list(_ name: String) -> [String] {
        parameters[name]?.split(separator: ",", omittingEmptySubsequences: false).map(String.init) ?? []
    }

    private static func parse(_ text: String) -> [String: String]? {
        guard let options = unsafe libpq.PQconninfoParse(text, nil) else { return nil }
        return unsafe PostgresDSN(taking: options).parameters
    }

    /// A wrong separator can move the password into a parameter that connection errors quote.
    private static func mayHoldPassword(_ parameter: (key: String, value: String)) -> Bool {
        let (name, value) = parameter
        if name.hasSuffix("password") { return false }
        if name == "port" { return !value.split(separator: ",").allSatisfy { UInt16($0.trimmed) != nil } }
        if name == "host", value.first != "/", value.dropFirst().contains("@") { return true }
        return ["password=", "pwd=", "://"].contains { value.lowercased().contains($0) }
    }

    /// Detects an unescaped `/` or `@` in the password: libpq would read the rest as host or database.
    private static func hasStrayAt(_ uri: String) -> Bool {
        let rest = uri.drop { $0 != "/" }.dropFirst(2)
        return rest.drop { $0 != "/" && $0 != "@" }.dropFirst().prefix { $0 != "?" }.contains("@")
    }
}

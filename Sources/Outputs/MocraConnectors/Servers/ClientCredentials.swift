import MocraConfiguration

/// Where a sink gets its user name and password. Files are read for each connection, so that a password can
/// be rotated during a crawl.
enum ClientCredentials: Sendable {
    /// The keys `username` and `password_file`.
    case keys(user: String?, passwordFile: String?)
    /// The file of `--output-secret`, with `USER:PASSWORD` on its first line.
    case secretFile(String)

    /// Blocks. An empty user or password is not sent.
    func read(for kind: ClientKind) throws(TextFileError) -> (user: String, password: String) {
        switch self {
        case .keys(let user, let path):
            guard let path else { return (user ?? "", "") }
            return (user ?? "", try Self.firstLine(of: path))
        case .secretFile(let path):
            let line = try Self.firstLine(of: path).unicodeScalars
            if let colon = line.firstIndex(of: ":") {
                return (String(line[..<colon]), String(line[colon...].dropFirst()))
            }
            guard kind == .redis else {
                throw TextFileError(path: path, reason: "the first line must be USER:PASSWORD")
            }
            return ("", String(line))
        }
    }

    private static func firstLine(of path: String) throws(TextFileError) -> String {
        let line = try TextFile(path: path).secret().unicodeScalars.prefix { $0 != "\n" }
        guard !line.isEmpty, !line.contains("\0") else {
            throw TextFileError(path: path, reason: "the first line is empty or contains a NUL character")
        }
        return String(String.UnicodeScalarView(line))
    }
}

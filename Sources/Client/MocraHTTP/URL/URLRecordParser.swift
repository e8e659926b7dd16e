// The URL Standard's complete basic URL parser (§4.4), for any scheme and for the setters. It follows the
// Standard state by state. The later states are in URLRecordParser+Path.swift.

/// One run of the state machine over bytes.
///
/// The Standard branches only on ASCII code points, so bytes are sufficient.
struct URLRecordParser {
    /// The Standard's states, in its order.
    enum State {
        case schemeStart, scheme, noScheme, specialRelativeOrAuthority, pathOrAuthority, relative
        case relativeSlash, specialAuthoritySlashes, specialAuthorityIgnoreSlashes, authority, host, hostname
        case port, file, fileSlash, fileHost, pathStart, path, opaquePath, query, fragment
    }

    /// Whether parsing continues after a state.
    enum Step { case goOn, stop }

    let input: [UInt8]
    let base: URLRecord?
    /// The state that a setter starts from, which also changes what some states do.
    let override: State?
    private let queryEncoding: URLQueryEncoding
    var url: URLRecord
    var state: State
    var pointer = 0
    var buffer: [UInt8] = []
    private var sawAt = false
    private var sawPassword = false
    private var isInsideBrackets = false

    /// Prepares to parse a whole URL.
    init(_ text: [UInt8], base: URLRecord?, queryEncoding: URLQueryEncoding) {
        let isEdge: (UInt8) -> Bool = { $0 <= 0x20 }
        let end = text.lastIndex { !isEdge($0) }.map { $0 + 1 } ?? 0
        let trimmed = text[..<end].drop(while: isEdge)
        self.init(
            Array(trimmed), base: base, override: nil, queryEncoding: queryEncoding, url: URLRecord())
    }

    /// Prepares to change one component of `url`. A query is encoded as UTF-8, since there is no page (§6.2).
    init(_ text: [UInt8], changing url: URLRecord, from state: State) {
        self.init(text, base: nil, override: state, queryEncoding: .utf8, url: url)
    }

    private init(
        _ text: [UInt8], base: URLRecord?, override: State?, queryEncoding: URLQueryEncoding, url: URLRecord
    ) {
        input = text.filter { $0 != 0x09 && $0 != 0x0A && $0 != 0x0D }
        self.base = base
        self.override = override
        self.queryEncoding = queryEncoding
        self.url = url
        state = override ?? .schemeStart
    }

    /// Parses the input, followed by an end-of-input marker. The result is in `url`.
    mutating func run() throws(URLError) {
        while true {
            let byte = pointer < input.count ? input[pointer] : nil
            if try step(byte) == .stop || pointer >= input.count { return }
            pointer += 1
        }
    }

    private mutating func step(_ byte: UInt8?) throws(URLError) -> Step {
        switch state {
        case .schemeStart: return try schemeStart(byte)
        case .scheme: return try scheme(byte)
        case .noScheme: try noScheme(byte)
        case .specialRelativeOrAuthority: specialRelativeOrAuthority(byte)
        case .pathOrAuthority:
            let isAuthority = byte == UInt8(ascii: "/")
            go(isAuthority ? .authority : .path, again: !isAuthority)
        case .relative: relative(byte)
        case .relativeSlash: relativeSlash(byte)
        case .specialAuthoritySlashes: specialAuthoritySlashes(byte)
        case .specialAuthorityIgnoreSlashes: if byte?.isURLSlash != true { go(.authority, again: true) }
        case .authority: try authority(byte)
        case .host, .hostname: return try host(byte)
        case .port: return try port(byte)
        case .file: file(byte)
        case .fileSlash: fileSlash(byte)
        case .fileHost: return try fileHost(byte)
        case .pathStart: pathStart(byte)
        case .path: path(byte)
        case .opaquePath: opaquePath(byte)
        case .query: query(byte)
        case .fragment: fragment(byte)
        }
        return .goOn
    }

    /// Moves to state `next`. With `again`, that state sees the current character again.
    mutating func go(_ next: State, again: Bool = false) {
        state = next
        if again { pointer -= 1 }
    }

    /// Whether the character after this one is `byte`.
    func isNext(_ byte: UInt8) -> Bool {
        pointer + 1 < input.count && input[pointer + 1] == byte
    }

    /// Whether `byte` is `/`, or `\` in a special URL.
    func isSlash(_ byte: UInt8?) -> Bool {
        byte == UInt8(ascii: "/") || (url.isSpecial && byte == UInt8(ascii: "\\"))
    }

    /// Whether `byte` ends an authority: a slash, `?`, `#`, or nil for the end of the input.
    private func endsAuthority(_ byte: UInt8?) -> Bool {
        byte == nil || isSlash(byte) || byte == UInt8(ascii: "?") || byte == UInt8(ascii: "#")
    }

    /// The encoding of this URL's query.
    var effectiveQueryEncoding: URLQueryEncoding {
        url.isSpecial && url.scheme != "ws" && url.scheme != "wss" ? queryEncoding : .utf8
    }

    func excerpt(_ bytes: [UInt8]) -> String {
        URLParser.excerpt(bytes.span, 0..<bytes.count)
    }
}

// MARK: - Scheme

extension URLRecordParser {
    private mutating func schemeStart(_ byte: UInt8?) throws(URLError) -> Step {
        if let byte, byte.isASCIILetter {
            buffer.append(byte.lowercasedASCII)
            state = .scheme
        } else if override == nil {
            go(.noScheme, again: true)
        } else {
            throw .missingScheme
        }
        return .goOn
    }

    private mutating func scheme(_ byte: UInt8?) throws(URLError) -> Step {
        if let byte, byte.isASCIILetter || byte.isASCIIDigit || "+-.".utf8.contains(byte) {
            buffer.append(byte.lowercasedASCII)
            return .goOn
        }
        guard byte == UInt8(ascii: ":") else {
            guard override == nil else { throw .missingScheme }
            buffer = []
            state = .noScheme
            pointer = -1
            return .goOn
        }
        let name = String(decoding: buffer, as: UTF8.self)
        if override != nil {
            let isRefused =
                url.isSpecial != URLRecord.isSpecial(name)
                || (name == "file" && (url.hasCredentials || url.port != nil))
                || (url.scheme == "file" && url.host == "")
            guard !isRefused else { throw .unsupportedScheme(name) }
            url.scheme = name
            if url.port == URLRecord.defaultPort(name) { url.port = nil }
            return .stop
        }
        url.scheme = name
        buffer = []
        if name == "file" {
            state = .file
        } else if url.isSpecial {
            state = base?.scheme == name ? .specialRelativeOrAuthority : .specialAuthoritySlashes
        } else if isNext(UInt8(ascii: "/")) {
            state = .pathOrAuthority
            pointer += 1
        } else {
            url.opaquePath = ""
            state = .opaquePath
        }
        return .goOn
    }

    private mutating func noScheme(_ byte: UInt8?) throws(URLError) {
        guard let base, base.opaquePath == nil || byte == UInt8(ascii: "#") else {
            throw input.isEmpty ? .empty : .missingScheme
        }
        guard base.opaquePath == nil else {
            url = base
            url.fragment = ""
            return go(.fragment)
        }
        go(base.scheme == "file" ? .file : .relative, again: true)
    }
}

// MARK: - Relative and slashes

extension URLRecordParser {
    private mutating func specialRelativeOrAuthority(_ byte: UInt8?) {
        if byte == UInt8(ascii: "/"), isNext(UInt8(ascii: "/")) {
            pointer += 1
            go(.specialAuthorityIgnoreSlashes)
        } else {
            go(.relative, again: true)
        }
    }

    private mutating func relative(_ byte: UInt8?) {
        guard let base else { return }
        url.scheme = base.scheme
        if isSlash(byte) { return go(.relativeSlash) }
        copyAuthority(base)
        url.segments = base.segments
        url.query = base.query
        if byte == UInt8(ascii: "?") {
            url.query = ""
            go(.query)
        } else if byte == UInt8(ascii: "#") {
            url.fragment = ""
            go(.fragment)
        } else if byte != nil {
            url.query = nil
            url.shortenPath()
            go(.path, again: true)
        }
    }

    private mutating func relativeSlash(_ byte: UInt8?) {
        if isSlash(byte) {
            go(url.isSpecial ? .specialAuthorityIgnoreSlashes : .authority)
        } else {
            if let base { copyAuthority(base) }
            go(.path, again: true)
        }
    }

    private mutating func copyAuthority(_ base: URLRecord) {
        url.username = base.username
        url.password = base.password
        url.host = base.host
        url.port = base.port
    }

    private mutating func specialAuthoritySlashes(_ byte: UInt8?) {
        if byte == UInt8(ascii: "/"), isNext(UInt8(ascii: "/")) {
            pointer += 1
            go(.specialAuthorityIgnoreSlashes)
        } else {
            go(.specialAuthorityIgnoreSlashes, again: true)
        }
    }
}

// MARK: - Authority

extension URLRecordParser {
    private mutating func authority(_ byte: UInt8?) throws(URLError) {
        if byte == UInt8(ascii: "@") {
            takeCredentials()
        } else if endsAuthority(byte) {
            guard !sawAt || !buffer.isEmpty else { throw .invalidHost("") }
            pointer -= buffer.count + 1
            buffer = []
            state = .host
        } else if let byte {
            buffer.append(byte)
        }
    }

    /// Moves the buffer before an `@` into the credentials. An earlier `@` becomes part of them.
    private mutating func takeCredentials() {
        var text = buffer[...]
        if sawAt { url.password += sawPassword ? "%40" : "" }
        if sawAt, !sawPassword { url.username += "%40" }
        sawAt = true
        if !sawPassword {
            let colon = text.firstIndex(of: UInt8(ascii: ":"))
            url.username += percentEncoded(text[..<(colon ?? text.endIndex)], .userinfo)
            text = colon.map { text[($0 + 1)...] } ?? []
            sawPassword = colon != nil
        }
        url.password += percentEncoded(text, .userinfo)
        buffer = []
    }

    private mutating func host(_ byte: UInt8?) throws(URLError) -> Step {
        if override != nil, url.scheme == "file" {
            go(.fileHost, again: true)
        } else if byte == UInt8(ascii: ":"), !isInsideBrackets {
            guard !buffer.isEmpty, override != .hostname else { throw .invalidHost("") }
            try takeHost()
            state = .port
        } else if endsAuthority(byte) {
            pointer -= 1
            let needsHost = url.isSpecial || (override != nil && (url.hasCredentials || url.port != nil))
            guard !buffer.isEmpty || !needsHost else { throw .invalidHost("") }
            try takeHost()
            state = .pathStart
            if override != nil { return .stop }
        } else if let byte {
            if byte == UInt8(ascii: "[") { isInsideBrackets = true }
            if byte == UInt8(ascii: "]") { isInsideBrackets = false }
            buffer.append(byte)
        }
        return .goOn
    }

    private mutating func takeHost() throws(URLError) {
        url.host = try URLRecord.parsedHost(buffer, isSpecial: url.isSpecial)
        buffer = []
    }

    private mutating func port(_ byte: UInt8?) throws(URLError) -> Step {
        if let byte, byte.isASCIIDigit {
            buffer.append(byte)
            return .goOn
        }
        // The host setter has already changed the host, and that stands even if the port is invalid.
        let mayFail = override != .host
        guard endsAuthority(byte) || override != nil else {
            throw .invalidPort(excerpt(buffer + [byte ?? 0]))
        }
        if !buffer.isEmpty {
            let digits = buffer.drop { $0 == UInt8(ascii: "0") }
            guard let value = UInt16("0" + String(decoding: digits, as: UTF8.self)) else {
                guard mayFail else { return .stop }
                throw .invalidPort(excerpt(buffer))
            }
            url.port = value == URLRecord.defaultPort(url.scheme) ? nil : value
            buffer = []
            if override != nil { return .stop }
        }
        guard override == nil else {
            guard mayFail else { return .stop }
            throw .invalidPort("")
        }
        go(.pathStart, again: true)
        return .goOn
    }
}

// MARK: - File

extension URLRecordParser {
    private mutating func file(_ byte: UInt8?) {
        url.scheme = "file"
        url.host = ""
        if byte?.isURLSlash == true { return go(.fileSlash) }
        guard let base, base.scheme == "file" else { return go(.path, again: true) }
        url.host = base.host
        url.segments = base.segments
        url.query = base.query
        if byte == UInt8(ascii: "?") {
            url.query = ""
            go(.query)
        } else if byte == UInt8(ascii: "#") {
            url.fragment = ""
            go(.fragment)
        } else if byte != nil {
            url.query = nil
            if startsWithDriveLetter() { url.segments = [] } else { url.shortenPath() }
            go(.path, again: true)
        }
    }

    private mutating func fileSlash(_ byte: UInt8?) {
        if byte?.isURLSlash == true { return go(.fileHost) }
        if let base, base.scheme == "file" {
            url.host = base.host
            if !startsWithDriveLetter(), let first = base.segments.first,
                URLRecord.isNormalizedDriveLetter(first)
            {
                url.segments.append(first)
            }
        }
        go(.path, again: true)
    }

    private mutating func fileHost(_ byte: UInt8?) throws(URLError) -> Step {
        guard
            byte == nil || byte?.isURLSlash == true || byte == UInt8(ascii: "?") || byte == UInt8(ascii: "#")
        else {
            buffer.append(byte ?? 0)
            return .goOn
        }
        pointer -= 1
        if override == nil, Self.isDriveLetter(buffer[...]) {
            // The drive letter stays in the buffer, as the start of the path.
            state = .path
            return .goOn
        }
        if buffer.isEmpty {
            url.host = ""
        } else {
            try takeHost()
            if url.host == "localhost" { url.host = "" }
        }
        state = .pathStart
        return override == nil ? .goOn : .stop
    }

    /// Whether what is at the pointer starts with a drive letter that is a segment of its own.
    private func startsWithDriveLetter() -> Bool {
        guard pointer >= 0, pointer + 2 <= input.count, Self.isDriveLetter(input[pointer..<(pointer + 2)])
        else { return false }
        return pointer + 2 == input.count || "/\\?#".utf8.contains(input[pointer + 2])
    }

    static func isDriveLetter(_ bytes: ArraySlice<UInt8>) -> Bool {
        guard bytes.count == 2, let first = bytes.first, let second = bytes.last else { return false }
        return first.isASCIILetter && (second == UInt8(ascii: ":") || second == UInt8(ascii: "|"))
    }
}

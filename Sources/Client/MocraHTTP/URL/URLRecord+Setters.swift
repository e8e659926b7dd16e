// The setters of the URL Standard's `URL` interface (§6.2). Most run the parser with a state override.

/// Each setter returns whether it accepted the text. If not, the URL is unchanged, as the Standard requires.
extension URLRecord {
    /// Changes the scheme; what follows a colon is ignored. A special scheme stays special.
    @discardableResult
    public mutating func setScheme(_ text: String) -> Bool {
        change(Array(text.utf8) + [UInt8(ascii: ":")], from: .schemeStart)
    }

    /// Changes the user name, percent-encoding it.
    @discardableResult
    public mutating func setUsername(_ text: String) -> Bool {
        guard !cannotHaveCredentialsOrPort else { return false }
        return keepIfShort { $0.username = percentEncoded(text.utf8, .userinfo) }
    }

    /// Changes the password, percent-encoding it.
    @discardableResult
    public mutating func setPassword(_ text: String) -> Bool {
        guard !cannotHaveCredentialsOrPort else { return false }
        return keepIfShort { $0.password = percentEncoded(text.utf8, .userinfo) }
    }

    /// Changes host and, when the text has one, port.
    @discardableResult
    public mutating func setHostAndPort(_ text: String) -> Bool {
        opaquePath == nil && change(Array(text.utf8), from: .host)
    }

    /// Changes the host and leaves the port.
    @discardableResult
    public mutating func setHost(_ text: String) -> Bool {
        opaquePath == nil && change(Array(text.utf8), from: .hostname)
    }

    /// Changes the port by the digits at the text's start; an empty text removes it.
    @discardableResult
    public mutating func setPort(_ text: String) -> Bool {
        guard !cannotHaveCredentialsOrPort else { return false }
        if text.isEmpty {
            port = nil
            return true
        }
        return change(Array(text.utf8), from: .port)
    }

    /// Changes the path, unless it is opaque.
    @discardableResult
    public mutating func setPath(_ text: String) -> Bool {
        guard opaquePath == nil else { return false }
        return change(Array(text.utf8), from: .pathStart) { $0.segments = [] }
    }

    /// Changes the query; an empty text removes it, and a question mark at the start is left out.
    @discardableResult
    public mutating func setQuery(_ text: String) -> Bool {
        guard !text.isEmpty else {
            query = nil
            return true
        }
        return change(Self.bytes(text, without: UInt8(ascii: "?")), from: .query) { $0.query = "" }
    }

    /// Changes the fragment; an empty text removes it, and a number sign at the start is left out.
    @discardableResult
    public mutating func setFragment(_ text: String) -> Bool {
        guard !text.isEmpty else {
            fragment = nil
            return true
        }
        return change(Self.bytes(text, without: UInt8(ascii: "#")), from: .fragment) { $0.fragment = "" }
    }

    private static func bytes(_ text: String, without first: UInt8) -> [UInt8] {
        Array(text.utf8.first == first ? text.utf8.dropFirst() : text.utf8[...])
    }

    private mutating func change(
        _ text: [UInt8], from state: URLRecordParser.State, _ prepare: (inout URLRecord) -> Void = { _ in }
    ) -> Bool {
        guard text.count <= WebURL.lengthBytesMax else { return false }
        var changed = self
        prepare(&changed)
        var parser = URLRecordParser(text, changing: changed, from: state)
        do throws(URLError) {
            try parser.run()
        } catch {
            return false
        }
        return keepIfShort { $0 = parser.url }
    }

    private mutating func keepIfShort(_ change: (inout URLRecord) -> Void) -> Bool {
        var changed = self
        change(&changed)
        guard changed.href.utf8.count <= WebURL.lengthBytesMax else { return false }
        self = changed
        return true
    }
}

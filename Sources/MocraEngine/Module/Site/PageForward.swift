import MocraFastPath

/// Recognizes a page that exists only to send its reader on.
enum PageForward {
    /// Larger pages are not parsed on the lane.
    private static let bodyBytesMax: Int = 64 << 10
    /// Nobody reads a page that leaves within this time. Units: seconds.
    private static let immediateMax: Int = 1
    /// A page that leaves later is a mere notice only within this delay and this much text.
    private static let notice: (seconds: Int, textBytes: Int) = (10, 400)
    private static let elements = HTMLSelector(literal: "meta[http-equiv=refresh i]")
    private static let scripts = HTMLSelector(literal: "script:not([src]), body[onload]")

    /// Where an almost empty page leads by an immediate refresh, or by a script that does nothing else.
    ///
    /// - Parameter isImmediate: Whether the script may not wait for a reader either.
    static func target(ofStub response: borrowing Response, isImmediate: Bool = false) -> WebURL? {
        guard response.bodyBytes <= bodyBytesMax, let stub = StubPage(response) else { return nil }
        if stub.hasRefresh || response.header("refresh") != nil,
            let target = refreshTarget(of: response, isImmediate: true)
        {
            return target
        }
        let mayAssign = response.withBody { body in
            unsafe body.withUnsafeBytes {
                unsafe Span<UInt8>(_unsafeBytes: $0).contains(ignoringCase: "location")
            }
        }
        guard mayAssign, response.isHTML else { return nil }
        let document = response.document
        let locations = document.css(scripts).compactMap {
            LocationScript.location(
                in: $0.name == "body" ? $0["onload"] ?? "" : $0.writtenText,
                secondsMax: isImmediate ? immediateMax : notice.seconds)
        }
        return locations.first.flatMap { Redirects.target(of: $0, from: document.baseURL) }
    }

    /// Where a `Refresh` header or its `meta` element leads, at once or after a short notice.
    static func refreshTarget(of response: borrowing Response, isImmediate: Bool = false) -> WebURL? {
        guard response.bodyBytes <= bodyBytesMax, response.isHTML || response.bodyBytes == 0 else {
            return nil
        }
        let document = response.document
        let header = response.header("refresh")
        // Inside noscript, it leads to the page for browsers without JavaScript.
        let element = document.css(elements).first { $0.parent?.name != "noscript" }
        guard let directive = header ?? element?["content"] else { return nil }
        let bytes = Array(directive.utf8)
        guard let range = RefreshDirective.urlRange(in: bytes.span) else { return nil }
        let digits = bytes.drop(while: ASCII.isWhitespace).prefix(while: ASCII.isDigit)
        let seconds = digits.isEmpty ? 0 : Int(String(decoding: digits, as: UTF8.self)) ?? .max
        guard
            seconds <= immediateMax
                || !isImmediate && seconds <= notice.seconds
                    && document.root.text.utf8.count <= notice.textBytes
        else { return nil }
        return Redirects.target(
            of: String(decoding: bytes[range], as: UTF8.self),
            from: header == nil ? document.baseURL : response.url)
    }
}

/// Reads a script whose only effect is to assign a literal address to `location`.
enum LocationScript {
    private static let bytesMax: Int = 16 << 10
    /// What may precede the statement, without white space.
    private static let wrappers: [String] = [
        "javascript:", "window.", "document.", "top.", "self.", "parent.", "onload=", "setTimeout(",
        "function(){", "()=>", "{",
    ]
    private static let statements: Set<Substring> = [
        "location=", "location.href=", "location.replace(", "location.assign(",
    ]

    /// Nil for any other script, such as one with a condition.
    static func location(in script: String, secondsMax: Int) -> String? {
        guard script.utf8.count <= bytesMax else { return nil }
        let lines = script.split(whereSeparator: \.isNewline).map { $0.drop(while: \.isWhitespace) }
        let code = lines.filter { !$0.hasPrefix("//") && $0 != "<!--" && $0 != "-->" }.joined()
        guard let quote = code.first(where: { $0 == "\"" || $0 == "'" }),
            case let parts = code.split(separator: quote, omittingEmptySubsequences: false), parts.count == 3
        else { return nil }
        var head = parts[0].filter { !$0.isWhitespace }[...]
        while let wrapper = wrappers.first(where: head.hasPrefix) { head = head.dropFirst(wrapper.count) }
        let delayMs = parts[2].filter { !$0.isWhitespace && !");},".contains($0) }
        let location = parts[1].replacing("\\/", with: "/")
        guard statements.contains(head), !location.contains("\\"),
            delayMs.isEmpty || UInt(delayMs) ?? .max <= secondsMax * 1_000
        else { return nil }
        return String(location)
    }
}

import MocraFastPath

/// A page that sends its reader on, by a refresh or by a script that does nothing else.
struct PageForward: Sendable {
    /// Larger pages are not parsed on the lane.
    static let bodyBytesMax: Int = 64 << 10
    /// Nobody reads a page that leaves within this time. Units: seconds.
    private static let immediateMax: Int = 1
    /// A page that leaves later is a mere notice only within this delay and this much text.
    private static let notice: (seconds: Int, textBytes: Int) = (10, 400)
    private static let elements = HTMLSelector(literal: "meta[http-equiv=refresh i]")
    private static let scripts = HTMLSelector(literal: "script:not([src]), body[onload]")

    /// As the page has written it.
    let target: WebURL
    /// Whether it has text of its own, or waits for its reader as a slide or a download's page does.
    private(set) var hasContent: Bool
    /// Whether the target is one of the URLs that have redirected to the page.
    private(set) var closesLoop: Bool = false
    /// Whether only a script leads on.
    private(set) var needsScripts: Bool = false

    /// - Parameter stub: Nil unless the page is almost empty.
    init?(_ response: borrowing Response, _ stub: StubPage?, _ policies: PagePolicies) {
        let takesAny: Bool = policies.contains(.followsAnyForward)
        guard policies.contains(.followsForwards), stub != nil || takesAny else { return nil }
        let mayRefresh: Bool = takesAny || stub?.hasRefresh == true || response.header("refresh") != nil
        guard let found = (mayRefresh ? Self.refresh(of: response) : nil) ?? Self.script(of: response, stub),
            found.target.foldingSpelling != response.url, takesAny || !response.robots.nofollow
        else { return nil }
        self = found
        if stub == nil { hasContent = true }
        closesLoop = response.redirectChain.contains(target.foldingSpelling)
    }

    private init?(to location: String, from base: WebURL, seconds: Int) {
        guard let target = Redirects.target(of: location, from: base) else { return nil }
        self.target = target
        hasContent = seconds > Self.immediateMax
    }

    /// Whether the page counts as a redirect. A page that is saved or has content otherwise keeps its row.
    func replacesPage(in module: CompiledModule) -> Bool {
        !closesLoop && (module.has(.followsAnyForward) || !hasContent && module.nodes[0].rules?.saving == nil)
    }

    /// Where a `Refresh` header or its `meta` element leads, at once or after a short notice.
    static func refresh(of response: borrowing Response) -> PageForward? {
        guard response.bodyBytes <= bodyBytesMax, response.isHTML || response.bodyBytes == 0 else {
            return nil
        }
        let document = response.document
        let header: String? = response.header("refresh")
        // Inside noscript, it leads to the page for browsers without JavaScript.
        let element = document.css(elements).first { $0.parent?.name != "noscript" }
        guard let (location, seconds) = (header ?? element?["content"]).flatMap(parts),
            seconds <= immediateMax
                || seconds <= notice.seconds && document.root.text.utf8.count <= notice.textBytes
        else { return nil }
        return PageForward(
            to: location, from: header == nil ? document.baseURL : response.url, seconds: seconds)
    }

    private static func script(of response: borrowing Response, _ stub: StubPage?) -> PageForward? {
        guard stub != nil, response.contains(ignoringCase: "location"), response.isHTML else { return nil }
        let document = response.document
        let texts: [String] = document.css(scripts).map {
            $0.name == "body" ? $0["onload"] ?? "" : $0.writtenText
        }
        for seconds in [immediateMax, notice.seconds] {
            for text in texts {
                guard let location = LocationScript.location(in: text, secondsMax: seconds) else { continue }
                var forward = PageForward(to: location, from: document.baseURL, seconds: seconds)
                forward?.needsScripts = true
                return forward
            }
        }
        // The script may do more, such as append the fragment, if browsers without it go to the same address.
        let fallback = document.css(elements).first { $0.parent?.name == "noscript" }
        guard let (location, seconds) = fallback?["content"].flatMap(parts), seconds <= notice.seconds,
            texts.contains(where: { text in
                text.contains("location") && ["\"", "'"].contains { text.contains($0 + location + $0) }
            })
        else { return nil }
        return PageForward(to: location, from: document.baseURL, seconds: 0)
    }

    private static func parts(ofRefresh directive: String) -> (location: String, seconds: Int)? {
        let bytes: [UInt8] = Array(directive.utf8)
        guard let range = RefreshDirective.urlRange(in: bytes.span) else { return nil }
        let digits = bytes.drop(while: ASCII.isWhitespace).prefix(while: ASCII.isDigit)
        let seconds: Int = digits.isEmpty ? 0 : Int(String(decoding: digits, as: UTF8.self)) ?? .max
        return (String(decoding: bytes[range], as: UTF8.self), seconds)
    }
}

extension Response {
    func contains(ignoringCase text: StaticString) -> Bool {
        withBytes { $0.contains(ignoringCase: text) }
    }

    func withBytes<Value>(_ read: (Span<UInt8>) -> Value) -> Value {
        withBody { body in
            unsafe body.withUnsafeBytes { unsafe read(Span<UInt8>(_unsafeBytes: $0)) }
        }
    }
}

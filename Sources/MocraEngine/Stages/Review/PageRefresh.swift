import MocraFastPath

/// Recognizes a page that exists only to send its reader on, with a `Refresh` header or its `meta` element.
enum PageRefresh {
    /// Larger pages are not parsed on the lane.
    private static let bodyBytesMax: Int = 64 << 10
    /// A refresh after more than a second counts as a redirect only within this delay and this much text.
    private static let notice: (seconds: Int, textBytes: Int) = (10, 400)
    private static let elements = HTMLSelector(literal: "meta[http-equiv=refresh i]")

    /// Turns the attempt into a redirect if its page refreshes to another one. For the decision phase.
    static func follow(_ response: borrowing Response, _ attempt: Attempt, redirectsMax: Int) {
        guard let written = target(of: response), case let target = written.foldingSpelling,
            target != response.url
        else { return }
        let chain = response.redirectChain
        if chain.contains(target) || chain.count >= redirectsMax {
            attempt.gaps.add(.redirectLoop(target))
        } else {
            attempt.decision = .redirect(written)
        }
    }

    static func target(of response: borrowing Response) -> WebURL? {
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
        guard seconds <= 1 || seconds <= notice.seconds && document.root.text.utf8.count <= notice.textBytes
        else { return nil }
        return Redirects.target(
            of: String(decoding: bytes[range], as: UTF8.self),
            from: header == nil ? document.baseURL : response.url)
    }
}

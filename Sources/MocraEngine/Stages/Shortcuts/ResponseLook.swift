import MocraFastPath

/// What a response amounts to, without the tokens that vary from one request to the next.
enum ResponseLook: Sendable, Equatable {
    case page
    /// An almost empty page that asks for cookies, or reloads itself after it has set one.
    case cookieNotice
    /// The origin and path of the target, and its query unless that leads back to the source.
    case redirect(String, isTemporary: Bool)
    case failure(Int)

    /// Larger pages are no notices, and their text is not compared.
    static let bodyBytesMax: Int = 128 << 10
    private static let noticeBytesMax: Int = 16 << 10

    init(_ response: borrowing Response) {
        let status = response.status
        if let target = response.redirectTarget {
            let query = target.query.map { PercentEncoding.decoded($0) } ?? ""
            let isReturn = query.contains(response.url.path) || SessionIDs.mayOccur(in: target)
            let name = "\(target.origin)\(target.path.prefix { $0 != ";" })?\(isReturn ? "" : query)"
            self = .redirect(name, isTemporary: ![301, 308].contains(status))
        } else if status >= 400 {
            self = .failure(status)
        } else {
            self =
                response.bodyBytes <= Self.noticeBytesMax && Self.isNotice(response) ? .cookieNotice : .page
        }
    }

    /// Whether it says that the request for `url` has lacked a cookie.
    func asksForCookies(at url: WebURL) -> Bool {
        guard case .redirect(let target, isTemporary: true) = self else { return self == .cookieNotice }
        return target.dropFirst(url.origin.count).lowercased().contains("cookie")
            && !url.requestTarget.lowercased().contains("cookie")
    }

    /// Hashes of a page's words, and of its words and numbers.
    static func text(of response: borrowing Response) -> (words: UInt64, all: UInt64) {
        // The words of its own URL would be left out.
        let root = (try? WebURL("/", base: response.url)) ?? response.url
        let text = response.withBody { body in
            unsafe body.withUnsafeBytes { unsafe PageText($0.bindMemory(to: UInt8.self).span, of: root) }
        }
        let words = text.pieces.reduce(UInt64(0)) { ($0 ^ UInt64($1.whole)) &* 0x100_0000_01B3 }
        return (words, words &+ UInt64(text.figures))
    }

    private static func isNotice(_ response: borrowing Response) -> Bool {
        guard let stub = StubPage(response), response.isHTML else { return false }
        guard !stub.mentionsCookies else { return response.scan.links.count <= 1 }
        guard stub.hasRefresh || response.header("refresh") != nil, response.header("set-cookie") != nil
        else {
            return false
        }
        return response.scan.links.allSatisfy { $0.url == response.url }
    }
}

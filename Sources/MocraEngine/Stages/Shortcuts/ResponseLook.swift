import MocraFastPath

/// What a response amounts to, without the tokens that vary from one request to the next.
enum ResponseLook: Sendable, Equatable {
    case page
    /// An almost empty page that asks for cookies, or reloads itself after it has set one.
    case cookieNotice
    /// The origin and path of the target, and its query unless that leads back to the source.
    case redirect(String, isTemporary: Bool)
    case failure(Int)

    private static let noticeBytesMax: Int = 16 << 10

    init(_ response: borrowing Response) {
        let status = response.status
        if status < 300, response.bodyBytes <= Self.noticeBytesMax, Self.isNotice(response) {
            self = .cookieNotice
        } else if let target = response.onlyTarget {
            let query = target.query.map { PercentEncoding.decoded($0) } ?? ""
            let isReturn = query.contains(response.url.path) || SessionIDs.mayOccur(in: target)
            let name = "\(target.origin)\(target.path.prefix { $0 != ";" })?\(isReturn ? "" : query)"
            self = .redirect(name, isTemporary: ![301, 308].contains(status))
        } else if status >= 400 {
            self = .failure(status)
        } else {
            self = .page
        }
    }

    /// Whether it says that the request for `url` has lacked a cookie.
    func asksForCookies(at url: WebURL) -> Bool {
        guard case .redirect(let target, isTemporary: true) = self else { return self == .cookieNotice }
        return target.dropFirst(url.origin.count).lowercased().contains("cookie")
            && !url.requestTarget.lowercased().contains("cookie")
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

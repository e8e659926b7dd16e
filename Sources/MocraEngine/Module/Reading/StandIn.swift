import MocraFastPath

/// A page that a site has sent in place of the requested one.
enum StandIn: Sendable {
    case botCheck
    case consentWall
    case loginPage
    /// A short form to which many pages redirect, such as an age check. Only `SamePages` finds these two.
    case gate
    /// A page that the site sends for all URLs while it refuses us or is down.
    case notice

    private static let consentTitles: [UInt64] = ["Before you continue", "DPG Media Privacy Gate"].map {
        PageOpening(title: $0).titleStart
    }
    /// A page with more visible bytes may be an article with a cookie banner.
    private static let consentBytesMax: Int = 3_000
    private static let mainPartsMax: Int = 4

    /// Nil for the requested page. Only a bot check is recognized under an error status.
    ///
    /// - Parameter stub: Nil unless the page is almost empty.
    init?(_ response: borrowing Response, _ stub: StubPage?) {
        let opening = PageOpening(response)
        if BotChallenge.isShown(by: response, opening, isShell: stub?.hasScript == true) {
            self = .botCheck
        } else if !response.isSuccess {
            return nil
        } else if Self.isConsentWall(response, opening) {
            self = .consentWall
        } else if Self.isLoginPage(response) {
            self = .loginPage
        } else {
            return nil
        }
    }

    private var name: String {
        switch self {
        case .botCheck: "a bot check"
        case .consentWall: "a consent form"
        case .loginPage: "its login form"
        case .gate: "a form"
        case .notice: "one and the same notice"
        }
    }

    var failure: FetchFailure {
        FetchFailure(
            kind: .standIn, message: "the site sent \(name) in place of the page", isRetryable: false)
    }

    /// Nil for a login page, since an anonymous crawl is not meant to see what lies behind it.
    func warning(for url: WebURL) -> CrawlWarning? {
        let remedy: String
        switch self {
        case .loginPage: return nil
        case .botCheck: remedy = "mocra solves none: ask the site's owner for access, or try a longer --delay"
        case .consentWall, .gate: remedy = "answer it in a browser, and pass its cookies with --cookie-file"
        case .notice: remedy = "read it with mocra fetch, and resume with --retry-failed once the site works"
        }
        return CrawlWarning(
            CrawlWarning.standInCode, subject: String(url.host), example: url.href,
            cause: "the site sent \(name) in place of these pages", remedy: remedy)
    }

    private static func isConsentWall(_ response: borrowing Response, _ opening: PageOpening) -> Bool {
        var textBytesMax: Int = consentBytesMax
        if let source = response.redirectChain.first,
            source.path != response.url.path || source.isElsewhere(response.url),
            GateURL.namesConsent(response.url), !GateURL.namesConsent(source)
        {
            // The list of a form's partners can have any length.
            if GateURL.leadsBack(response.url, to: source) { textBytesMax = .max }
        } else if !consentTitles.contains(opening.titleStart) {
            return false
        }
        guard response.isHTML, let page = StubPage(response, textBytesMax: textBytesMax) else { return false }
        if page.isBlank { return page.hasScript }
        let document = response.document
        return page.mentionsCookies && !document.css("form, button").isEmpty
            && (textBytesMax == .max || !hasOwnContent(document))
    }

    /// Whether the page has an article, or a main part that is not about cookies and asks for no choice.
    private static func hasOwnContent(_ document: HTMLDocument) -> Bool {
        guard document.css("article").isEmpty else { return true }
        return document.css("main, [role=main], :has(> h1)").prefix(mainPartsMax).contains { part in
            let text: String = part.text
            return text.utf8.count > StubPage.noticeBytesMax && !text.lowercased().contains("cookie")
                && part.css("form, button").isEmpty
        }
    }

    private static func isLoginPage(_ response: borrowing Response) -> Bool {
        guard let source = response.redirectChain.first, case let url = response.url,
            source.requestTarget != url.requestTarget || source.isElsewhere(url),
            // Other pages of a site may link to the same URL, unless it says where to return.
            response.parent == nil || url.query != nil,
            LoginForm.isLoginURL(url) || GateURL.leadsBack(url, to: source), !LoginForm.isLoginURL(source)
        else { return false }
        if LoginForm.passwordField(of: response) != nil { return true }
        // A sign-on page may ask for the user's name first.
        guard LoginForm.isLoginURL(url), response.isHTML,
            StubPage(response, textBytesMax: consentBytesMax) != nil
        else { return false }
        let document = response.document
        return !document.css("form input").isEmpty && document.css("article").isEmpty
    }
}

extension CrawlWarning {
    static let standInCode: String = "stand_in"
}

extension RuleCount.Kind {
    /// Its empty rule has the stand-ins that came with a status of 2xx.
    static let standIn: RuleCount.Kind = RuleCount.Kind(rawValue: "stand_in")
}

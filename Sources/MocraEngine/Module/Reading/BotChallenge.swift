import MocraFastPath

/// Recognizes the response of a service that keeps robots from a site. It says nothing about the URL.
enum BotChallenge {
    /// Header fields that such services set only when they intervene.
    private static let marks = [
        "cf-mitigated", "x-vercel-mitigated", "x-amzn-waf-action", "sg-captcha", "cf-chl-bypass",
    ]
    /// Headers that such services also set on the site's own responses, so they count only on a short
    /// refusal.
    private static let refusalMarks = ["x-datadome", "x-dd-b", "x-iinfo", "x-sucuri-block", "x-kpsdk-ct"]
    private static let refusingServers = ["akamaighost", "ddos-guard"]
    /// LinkedIn's status for robots.
    private static let deniedStatus = 999

    private static let titles: [UInt64] = [
        "Just a moment", "One moment, please", "Attention Required! | Cloudflare", "Checking your browser",
        "Making sure you're not a bot!", "Pardon Our Interruption", "Are you a robot?", "Robot Check",
        "Bot Verification", "Human Verification", "Verify you are human", "Client Challenge",
        "Access to this page has been denied", "DDoS-Guard", "Vercel Security Checkpoint",
        "Radware Bot Manager Captcha", "Radware Captcha Page", "Checking your browser - reCAPTCHA",
        "Waiting Room powered by Cloudflare",
    ].map { PageOpening(title: $0).title }
    /// F5's block has no script, but always a support ID.
    private static let rejectionTitle: UInt64 = PageOpening(title: "Request Rejected").title
    /// Elements that only their pages have. The scripts that they add to a site's own pages are not here.
    private static let elements: String = """
        script#anubis_challenge, script[src*="/.within.website/x/cmd/anubis/"], #px-captcha, \
        iframe[src*="_Incapsula_Resource"], form[action*="__cf_chl_"], form[action*="/validateCaptcha"], \
        iframe[src*="/_sec/cp_challenge"], link[href*="/_fs-ch-"], #sec-if-cpt-container
        """
    private static let scriptMarks: [String] = ["_cf_chl_opt", "sucuri_cloudproxy_js", "/_sec/verify"]
    /// A page with more visible bytes or more links has content of its own.
    private static let textBytesMax: Int = 2_000
    private static let linksMax: Int = 10

    /// - Parameter isShell: Whether the page is almost empty and has a script, which makes it worth a search
    ///   for further names.
    static func isShown(by response: borrowing Response, _ opening: PageOpening, isShell: Bool) -> Bool {
        if hasMarkedHead(response) { return true }
        let isRejection: Bool =
            opening.title == rejectionTitle && response.contains(ignoringCase: "support id")
        let hasTitle: Bool = isRejection || titles.contains(opening.title)
        var hasName: Bool = opening.hasChallengeName
        if isShell, !hasName { hasName = response.contains(ignoringCase: "/tspd/") }
        if isShell, !hasName { hasName = response.contains(ignoringCase: "sec-if-cpt") }
        guard hasTitle || hasName, response.isHTML,
            let stub = StubPage(response, textBytesMax: textBytesMax)
        else { return false }
        let document = response.document
        guard document.css("a[href]").count <= linksMax else { return false }
        if !document.css(elements).isEmpty { return true }
        if document.css("script").texts.contains(where: { scriptMarks.contains(where: $0.contains) }) {
            return true
        }
        guard document.css("article").isEmpty else { return false }
        if hasTitle {
            return isRejection || stub.hasScript || stub.hasRefresh || !document.css("form, iframe").isEmpty
                || response.header("refresh") != nil
        }
        // The first responses of Imperva and F5 have only the scripts that they also add to real pages.
        guard stub.isBlank else { return false }
        if document.css("script").count == 1, !document.css(#"script[src*="_Incapsula_Resource"]"#).isEmpty {
            return true
        }
        let checks: Int = document.css(#"script[src*="/TSPD/"]"#).count
        return checks > 0 && checks == document.css("script[src]").count
            && document.css("body > :not(script, noscript)").isEmpty
    }

    private static func hasMarkedHead(_ response: borrowing Response) -> Bool {
        if response.status == deniedStatus { return true }
        for name in marks where response.header(name) != nil { return true }
        guard response.status == 403 else { return false }
        var isMarked: Bool = refusingServers.contains(response.header("server")?.lowercased() ?? "")
        for name in refusalMarks where response.header(name) != nil { isMarked = true }
        // The site's own refusal has its menu or an explanation.
        return isMarked && StubPage(response, textBytesMax: textBytesMax) != nil
            && (!response.isHTML || response.document.css("a[href]").count <= linksMax)
    }
}

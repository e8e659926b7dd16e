import MocraFastPath

/// Recognizes the response of a service that keeps robots from a site. It says nothing about the URL.
enum BotChallenge {
    /// Header fields that such services set only when they intervene.
    private static let marks = [
        "cf-mitigated", "x-vercel-mitigated", "x-amzn-waf-action", "sg-captcha", "cf-chl-bypass",
    ]
    /// Headers that such services also set on the site's own responses, so they count only on a refusal.
    private static let refusalMarks = ["x-datadome", "x-dd-b", "x-iinfo", "x-sucuri-block", "x-kpsdk-ct"]
    private static let refusingServers = ["akamaighost", "ddos-guard"]
    /// LinkedIn's status for robots.
    private static let deniedStatus = 999

    static func isShown(by response: borrowing Response) -> Bool {
        if response.status == deniedStatus { return true }
        for name in marks where response.header(name) != nil { return true }
        guard response.status == 403 else { return false }
        for name in refusalMarks where response.header(name) != nil { return true }
        return refusingServers.contains(response.header("server")?.lowercased() ?? "")
    }
}

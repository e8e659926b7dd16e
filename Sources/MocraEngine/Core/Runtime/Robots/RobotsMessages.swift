import MocraFastPath

/// Builds the request for a robots.txt, and reads its response.
package struct RobotsMessages {
    let context: RunContext

    func request(_ url: WebURL, _ frontier: inout LaneFrontier) -> FetchRequest {
        var request = FetchRequest(url)
        request.usesSearchDomains = context.seeds.isSeedHost(url.host)
        // An immediate resend would ignore the host's delay.
        request.resendsOverFreshConnection = !frontier.isPaced(hostOf: url)
        request.timeoutMs = context.limits.frontier.robotsTimeoutMs
        // The extra byte shows that the file is longer than the parser reads.
        request.bodyBytesMax = RobotsParser.bytesMax + 1
        return request
    }

    package static func withCookies(_ ticket: RobotsTicket, of download: borrowing Download) -> RobotsTicket {
        guard Redirects.statuses.contains(download.status), ticket.isAtHome
        else { return ticket }
        var ticket = ticket
        download.forEachHeader { name, value in
            guard name.lowercased() == "set-cookie", ticket.cookies.count < 8 else { return }
            let pair = value.prefix { $0 != ";" }
            if pair.utf8.count <= 1_024 { ticket.cookies[String(pair.prefix { $0 != "=" })] = String(pair) }
        }
        return ticket
    }

    func answer(_ download: borrowing Download, _ url: WebURL) -> OriginRobotsMachine.Answer {
        var location: WebURL?
        if Redirects.statuses.contains(download.status), let field = download.header("location") {
            location = Redirects.target(of: field, from: url)
        }
        return .status(
            download.status, location: location,
            retryAfterMs: RetryAfter.waitMs(status: download.status, download.header("retry-after")))
    }

    package static func freshMs(_ download: borrowing Download) -> Int? {
        RobotsFreshness.freshMs(
            cacheControl: download.header("cache-control"), expires: download.header("expires"),
            date: download.header("date"), age: download.header("age"), now: .now())
    }

    func readRules(_ download: borrowing Download) -> RobotsRules {
        download.withBody { body in
            unsafe body.withUnsafeBytes { bytes in
                unsafe RobotsRules.parse(
                    bytes.bindMemory(to: UInt8.self).span, productToken: context.politeness.productToken)
            }
        }
    }
}

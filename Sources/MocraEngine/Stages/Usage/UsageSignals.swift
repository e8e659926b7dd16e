import MocraFastPath

extension UsageRules {
    /// Reads a tdmrep.json. Nil if it is not a list of rules.
    init?(tdmRep bytes: [UInt8]) {
        // The caller reports either failure in the same way.
        guard let text = try? TextFile(bytes, name: "tdmrep.json").text,
            let root = try? JSONDocument(text).root,
            root.kind == .array || root["location"] != nil
        else { return nil }
        let rules = (root.kind == .array ? root.elements : [root]).compactMap { entry -> Rule? in
            guard let location = entry["location"], location.kind == .string, !location.text.isEmpty else {
                return nil
            }
            return Rule(
                .tdmReservation, entry["tdm-reservation"]?.text ?? "", from: .wellKnown,
                path: Array(location.text.utf8), policy: entry["tdm-policy"]?.text)
        }
        self.init(rules)
    }
}

/// What an origin's files say about the use of its content.
struct OriginUsage: Sendable {
    var robots = UsageRules.none
    var tdmRep = UsageRules.none
    /// The name by which a robots directive addresses this crawler.
    var productToken: String = DownloadConfiguration.productToken

    /// What robots.txt says about a URL. A response cannot lift it.
    func robotsPreferences(for url: WebURL) -> UsagePreferences {
        var preferences = UsagePreferences()
        preferences.add(robots.statements(for: url.requestTarget))
        return preferences
    }

    /// The preferences for a response whose body has not been read.
    func preferences(for url: WebURL, headers: [HeaderField]) -> UsagePreferences {
        var preferences = robotsPreferences(for: url)
        preferences.add(tdmRep.statements(for: url.requestTarget))
        func values(_ name: String) -> [String] {
            headers.filter { $0.name.utf8.count == name.utf8.count && $0.name.lowercased() == name }.map(
                \.value)
        }
        var own: [UsageStatement] = []
        for signal in [UsageStatement.Signal.contentUsage, .contentSignal] {
            // Several lines are one field (RFC 9110 §5.3).
            let lines = values(signal.rawValue.lowercased())
            if !lines.isEmpty {
                own.append(UsageStatement(signal, lines.joined(separator: ", "), from: .header))
            }
        }
        own += values("tdm-reservation").flatMap { $0.split(separator: ",") }.map {
            UsageStatement(.tdmReservation, String($0), from: .header, policy: values("tdm-policy").first)
        }
        var directives = RobotsDirectives()
        for line in values("x-robots-tag") { directives.add(header: line, productToken: productToken) }
        own += directives.aiRefusals.map { UsageStatement(.robotsDirective, $0, from: .header) }
        preferences.add(own)
        return preferences
    }

    func preferences(for url: WebURL, _ download: borrowing Download) -> UsagePreferences {
        var headers: [HeaderField] = []
        download.forEachHeader { headers.append(HeaderField($0, $1)) }
        var preferences = preferences(for: url, headers: headers)
        preferences.add(metaStatements(in: download, url: url))
        preferences.add(DocumentReservations.statements(in: download))
        return preferences
    }

    private func metaStatements(in download: borrowing Download, url: WebURL) -> [UsageStatement] {
        guard download.isHTML else { return [] }
        let type = download.bodyType
        let document = download.withBody { body -> HTMLDocument? in
            // Few pages need the tree. A zero byte suggests UTF-16, in which the search would miss the name.
            let mayHaveName = unsafe body.withUnsafeBytes { bytes in
                unsafe bytes.prefix(64).contains(0)
                    || bytes.bindMemory(to: UInt8.self).span.contains(ignoringCase: "tdm-reservation")
                    || bytes.bindMemory(to: UInt8.self).span.contains(ignoringCase: "noai")
                    || bytes.bindMemory(to: UInt8.self).span.contains(ignoringCase: "noimageai")
            }
            guard mayHaveName else { return nil }
            return HTMLDocument(body, url: url, charset: type?.charset, isXHTML: type?.isXHTML ?? false)
        }
        guard let elements = document?.css("meta[name]") else { return [] }
        func contents(_ name: String) -> [String] {
            elements.filter { $0["name"]?[...].trimmed.lowercased() == name }.map { $0["content"] ?? "" }
        }
        let policy = contents("tdm-policy").first
        var directives = RobotsDirectives()
        for element in elements {
            directives.add(
                metaNamed: element["name"] ?? "", content: element["content"] ?? "",
                productToken: productToken)
        }
        let reservations = contents("tdm-reservation").map {
            UsageStatement(.tdmReservation, $0, from: .html, policy: policy)
        }
        return reservations + directives.aiRefusals.map { UsageStatement(.robotsDirective, $0, from: .html) }
    }
}

extension Download {
    /// Whether it may be a part of an HTML page, and so lack the `meta` element. A response with several
    /// ranges has a multipart type.
    func mayHideReservation(against purposes: [UsagePurpose]) -> Bool {
        guard status == 206, purposes.contains(where: \.isMining) else { return false }
        guard let type = declaredType else { return true }
        return type.isHTML || type.essence.hasPrefix("multipart/")
    }
}

import Testing

@testable import MocraExtraction

@Suite("Usage preferences")
struct UsagePreferencesTests {
    private func reserved(_ preferences: UsagePreferences) -> String {
        UsagePurpose.allCases.filter { preferences.reservation(against: [$0]) != nil }.map(\.rawValue)
            .joined(separator: " ")
    }

    private func reserved(_ statements: [UsageStatement]) -> String {
        var preferences = UsagePreferences()
        preferences.add(statements)
        return reserved(preferences)
    }

    private func robots(_ text: String) -> UsageRules {
        let bytes = Array(text.utf8)
        return UsageRules(robots: bytes.span, productToken: "mocra")
    }

    @Test(
        arguments: [
            ("train-ai=n", "ai-train", false), ("train-ai=y, search=n", "search", false),
            (" train-ai=n\t,search=n ", "ai-train search", false), ("", "", false),
            ("train-ai=y, train-ai=n", "ai-train", false), ("train-ai=n, train-ai=y", "", false),
            ("train-ai=n, train-ai", "", false), ("train-ai=\"n\"", "", false), ("train-ai=(n)", "", false),
            ("train-ai=n;until=@17;why=\"a, \\\"b\"", "ai-train", false), ("train-ai;allow=n", "", false),
            ("a=(1 -2.5;p :AA==:), b=?1, c=%\"%c3%a9\", train-ai=n", "ai-train", false),
            ("note=\"train-ai=n\"", "", false), ("ai-train=n, ai-input=n", "", false),
            ("ai-use=n", "ai-input", false), ("ai-use=y, train-ai=n", "ai-train", false),
            ("train-ai=no", "", true), ("train-ai=N", "", true), ("Train-AI=n", "", true),
            ("train-ai = n", "", true), ("train-ai=n,", "", true), ("train-ai=n search=n", "", true),
            ("train-ai=n, a=\"open", "", true), ("train-ai=n, a=1.2345", "", true),
            ("train-ai=n, a=%\"%ff\"", "", true), ("train-ai=n, é=1", "", true),
            (String(repeating: "a, ", count: 64) + "train-ai=n", "ai-train", false),
            (String(repeating: "a, ", count: 65) + "train-ai=n", "", true),
        ] as [(String, String, Bool)])
    func `a Content-Usage header is parsed as a strict structured-field dictionary of opt-outs`(
        value: String, purposes: String, isMalformed: Bool
    ) {
        let statement = UsageStatement(.contentUsage, value, from: .header)
        #expect(reserved([statement]) == purposes)
        #expect(statement.isMalformed == isMalformed)
    }

    @Test(
        arguments: [
            ("search=yes, ai-train=no", "ai-train", false),
            ("search=no,ai-input=no", "ai-input search", false),
            ("AI-Train = No; search=yes", "ai-train", false), ("ai-train=disallow", "ai-train", false),
            ("ai-train=no, ai-train=yes", "ai-train", false), ("ai-train=allow, other=no", "", false),
            ("ai-train=maybe, search=no", "search", true), ("ai-train", "", true), ("", "", false),
            ("ai-train=, search=no", "search", true), ("not-ai-train=no", "", false),
        ] as [(String, String, Bool)])
    func `a Content-Signal header's AI opt-outs are read despite odd case, spacing and separators`(
        value: String, purposes: String, isMalformed: Bool
    ) {
        let statement = UsageStatement(.contentSignal, value, from: .header)
        #expect(reserved([statement]) == purposes)
        #expect(statement.isMalformed == isMalformed)
    }

    @Test(
        arguments: [
            ("Content-Usage: train-ai=n\nContent-Usage: /ok/ train-ai=y", "/a", "ai-train"),
            ("Content-Usage: train-ai=n\nContent-Usage: /ok/ train-ai=y", "/ok/a", ""),
            ("Content-Usage: / train-ai=y\nContent-Usage: train-ai=n", "/a", ""),
            ("Content-Usage: train-ai=n\nContent-Usage: /a search=n", "/a", "search"),
            ("Content-Usage: train-ai=n\nContent-Usage: /a", "/a", ""),
            ("Content-Usage: /a train-ai=n\nContent-Usage: /a train-ai=y", "/a", "ai-train"),
            ("content-usage :\t/*.pdf$\ttrain-ai=n # search=n", "/a/b.pdf", "ai-train"),
            ("Content-Usage: /*.pdf$ train-ai=n", "/b.pdf?x", ""), ("Content-Usage: /A train-ai=n", "/a", ""),
            ("Content-Usage: /é/%7e train-ai=n", "/%C3%A9/~a", "ai-train"),
            ("Content-Signal: ai-train=no\nContent-Signal: /a ai-train=yes", "/a", ""),
            ("Content-Signal: ai-train=no\nContent-Signal: /a search=no", "/a", "ai-train search"),
            ("Content-Signal: ai-train=no\nContent-Usage: /a train-ai=y", "/a", "ai-train"),
            ("Content-Usage: train-ai=n\nUser-agent: mocra\nAllow: /", "/", ""),
            ("Content-Usage: search=n\nUser-agent: other\nContent-Usage: train-ai=n", "/", "search"),
            (
                "Allow: /\nUser-agent: MOCRA\nContent-Usage: search=n\n"
                    + "User-agent: mocra\nContent-Signal: ai-input=no",
                "/", "ai-input search"
            ),
        ] as [(String, String, String)])
    func `the longest matching path wins among robots.txt's Content-Usage and Content-Signal rules`(
        rules: String, path: String, purposes: String
    ) {
        for ending in ["\n", "\r\n"] {
            let text = ("\u{FEFF}User-agent: *\n" + rules).replacing("\n", with: ending)
            #expect(reserved(robots(text).statements(for: path[...])) == purposes)
        }
    }

    @Test
    func `before the first User-agent line of robots.txt, Content-Signal applies but not Content-Usage`() {
        let rules = robots(
            "Content-Usage: search=n\nContent-Signal: ai-train=no\nUser-agent: mocra\nAllow: /")
        #expect(reserved(rules.statements(for: "/")) == "ai-train")
    }

    @Test(arguments: [
        ("/free/a", ""), ("/a/b/c", "ai-train ai-input"), ("/x.jpg", ""), ("/bad", ""),
        ("/z", "ai-train ai-input"),
    ])
    func `the first matching rule of tdmrep.json decides whether a path opts out of AI use`(
        path: String, purposes: String
    ) {
        let entries = [
            ("/free/", "0"), ("/a/", "1"), ("/a/b/", "0"), ("/*.jpg$", "0"), ("/bad", "true"), ("/", "1"),
        ]
        let rules = UsageRules(
            entries.map { .init(.tdmReservation, $1, from: .wellKnown, path: Array($0.utf8)) })
        #expect(reserved(rules.statements(for: path[...])) == purposes)
    }

    @Test(
        arguments: [
            (["1", nil, nil], true), (["1", "0", nil], false), (["0", "1", nil], true),
            (["1", "1", "0"], false),
            (["0", "0", " 1 "], true), (["1", "2", ""], true), ([nil, "yes", nil], false),
            (["1", nil, "0"], false),
        ] as [([String?], Bool)])
    func `a valid TDMRep opt-out value in HTML overrides the header's, which overrides tdmrep.json`(
        values: [String?], isReserved: Bool
    ) {
        var preferences = UsagePreferences()
        for case (let value?, let source) in zip(values, [UsageStatement.Source.wellKnown, .header, .html]) {
            preferences.add([UsageStatement(.tdmReservation, value, from: source)])
        }
        #expect(reserved(preferences) == (isReserved ? "ai-train ai-input" : ""))
    }

    @Test func `response headers do not lift an AI training opt-out in robots.txt`() {
        var preferences = UsagePreferences()
        preferences.add([UsageStatement(.contentUsage, "train-ai=n", from: .robots)])
        preferences.add([
            UsageStatement(.contentUsage, "train-ai=y", from: .header),
            UsageStatement(.tdmReservation, "0", from: .header),
        ])
        #expect(
            preferences.reservation(against: [.aiTrain])?.1.quotation
                == "robots.txt \"Content-Usage: train-ai=n\"")
    }

    @Test(
        arguments: [
            ("Content-Usage: train-ai=n", true), ("Content-Usage: /a train-ai=n", false),
            ("Content-Usage: train-ai=n\nContent-Usage: /a search=y", false),
            ("Content-Signal: / ai-train=no\nContent-Signal: /a search=yes", true),
            ("Content-Signal: ai-train=no\nContent-Signal: /a ai-train=yes", false), ("Disallow: /", false),
        ])
    func `a site-wide AI training opt-out in robots.txt is recognized`(rules: String, isAll: Bool) {
        #expect(robots("User-agent: *\n" + rules).reservesEverything(for: .aiTrain) == isAll)
    }
}

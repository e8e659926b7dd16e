/// How the `Signature-Agent` header is written.
package enum SignatureAgentForm: String, Sendable, CaseIterable {
    /// `sig1="https://bot.example"`, as current drafts require.
    case dictionary
    /// `"https://bot.example"`, for verifiers that implement earlier drafts.
    case string
}

/// Section `identity`: signing requests with Web Bot Auth.
public struct IdentityConfiguration: Sendable, Equatable {
    /// The file from `mocra identity new`. Nil sends no signatures.
    public var file: String?
    /// The accounts whose runs are signed, as names or prefixes such as `team-*`. A run without an account
    /// always is.
    public var accounts: [String] = []
    package var signatureAgent = SignatureAgentForm.dictionary
    /// How long one signature serves the requests to an authority. Units: milliseconds.
    public var reuseMs = 240_000

    public init() {}

    /// Whether the runs of an account are signed.
    package func applies(to account: String) -> Bool {
        file != nil && (account.isEmpty || accounts.contains { AccountLimit(match: $0).matches(account) })
    }
}

/// Section `usage`: respecting publishers' usage preferences.
public struct UsageConfiguration: Sendable, Equatable {
    /// The member of an item that lists the preferences of its page.
    package static let itemField = "_mocra_usage"

    /// What the content is used for. Pages whose publisher has opted out of one of these uses are withheld.
    /// If it is empty, no preferences are read.
    public var purposes: [UsagePurpose] {
        get { purposeNames.compactMap(UsagePurpose.init) }
        set { purposeNames = newValue.map(\.rawValue) }
    }
    /// Whether pages fail while their origin's robots.txt or tdmrep.json gives a server or network error.
    public var requiresFiles = true
    fileprivate var purposeNames: [String] = []

    public init() {}
}

extension EngineConfiguration {
    static let publisherKeys: [ConfigurationKey] = [
        ConfigurationKey(
            "identity.file", .node, .optionalText(\.identity.file, lengthMax: 4_096),
            "File from mocra identity new, whose key signs every request. See docs/guides/identity.md."),
        ConfigurationKey(
            "identity.accounts", .node, .texts(\.identity.accounts, lengthMax: 256),
            "Accounts whose requests are signed: names, or prefixes such as team-*. Runs without an account"
                + " are always signed."),
        ConfigurationKey(
            "identity.signature_agent", .node,
            .choice(SignatureAgentForm.allCases.map(\.rawValue)) {
                $0.identity.signatureAgent.rawValue
            } write: {
                $0.identity.signatureAgent = SignatureAgentForm(rawValue: $1) ?? .dictionary
            },
            "Form of the Signature-Agent header. Verifiers of earlier drafts need \"string\"."),
        ConfigurationKey(
            "identity.reuse_secs", .node, .number(\.identity.reuseMs, 0...300_000, .seconds),
            "How long a signature is reused for one authority. 0 signs each request anew."),
        ConfigurationKey(
            "usage.purpose", .run(job: .adds, api: false, version: 1, widens: .never),
            .texts(\.usage.purposeNames, lengthMax: 32, .names(UsagePurpose.allCases.map(\.rawValue))),
            "What the content is for. Pages that publishers reserve against it are withheld. See"
                + " docs/guides/usage-preferences.md."),
        ConfigurationKey(
            "usage.require_files", .node, .boolean(\.usage.requiresFiles),
            "Fail a site's pages while its robots.txt or tdmrep.json gives a server or network error."),
    ]
}

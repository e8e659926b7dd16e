// The options for requests, which every command that fetches takes.
package import ArgumentParser
internal import MocraEngine

/// How a command connects to sites, and who it says that it is. Give this group no title, which would replace
/// those of its parts.
package struct ConnectionOptions: ParsableArguments {
    @OptionGroup(title: "Requests") var agent: AgentOptions
    @OptionGroup(title: "Network") package var network: NetworkOptions
    @OptionGroup(title: "Settings") package var settings: SettingsOptions

    package init() {}

    package func apply(to plan: inout CrawlPlan) {
        plan.userAgent = agent.userAgent
        plan.identity = agent.identity
        plan.proxies = network.proxy.isEmpty ? nil : network.proxy
        plan.caFile = network.caFile
        plan.allowPrivate = network.allowPrivate
        plan.dnsServers = CrawlPlan.joined(network.dnsServer)
        plan.resolve = CrawlPlan.joined(network.resolve)
        plan.maxBandwidth = network.maxBandwidth
        plan.config = settings.config
        plan.set = settings.set
    }
}

/// Who a command says that it is.
struct AgentOptions: ParsableArguments {
    @Option(
        help: ArgumentHelp(
            "Send this User-Agent. Its first word selects the rules in robots.txt.", valueName: "text"))
    var userAgent: String?
    @Option(
        help: ArgumentHelp("Sign every request with this file from mocra identity new.", valueName: "file"))
    var identity: String?
}

/// How a command reaches sites.
package struct NetworkOptions: ParsableArguments {
    @Option(
        help: ArgumentHelp(
            """
            Use this proxy: [http|socks5|socks5h://][user:password@]host[:port]. Repeat it to spread \
            requests over the working proxies. By default, http_proxy and related variables apply.
            """, valueName: "proxy"))
    package var proxy: [String] = []
    @Option(
        help: ArgumentHelp(
            "PEM file with the certificate authorities to trust instead of the system's.", valueName: "file"))
    package var caFile: String?
    @Flag(help: "Allow non-public addresses: loopback, private and others.")
    var allowPrivate = false
    @Option(
        parsing: .singleValue,
        help: ArgumentHelp(
            "Use this DNS server, as address or address:port, instead of the system's. Repeatable.",
            valueName: "server"))
    var dnsServer: [String] = []
    @Option(
        parsing: .singleValue,
        help: ArgumentHelp(
            "Use this address for a host and port instead of DNS; port * matches any. Repeatable.",
            valueName: "host:port:address"))
    var resolve: [String] = []
    @Option(
        parsing: .unconditional,
        help: ArgumentHelp(
            "Download no faster than this, such as 50Mbit or 5MB per second (default: no limit).",
            valueName: "rate"))
    var maxBandwidth: String?

    package init() {}
}

/// The configuration below a command's flags.
package struct SettingsOptions: ParsableArguments {
    @Option(
        help: ArgumentHelp(
            "Read settings from this TOML or YAML file (see mocra config show)."
                + " Command-line flags override it.",
            valueName: "file"))
    package var config: String?
    @Option(
        parsing: .unconditionalSingleValue,
        help: ArgumentHelp(
            "Set any configuration key: download_config.timeout=60, for example. Repeatable.",
            valueName: "key=value"))
    package var set: [String] = []

    package init() {}
}

/// The options for rendering and usage purposes. `mocra fetch` prints the raw response, and takes neither.
package struct PageOptions: ParsableArguments {
    @Option(
        help: ArgumentHelp(
            "Render HTML pages in Chromium: never (default), auto or always.", valueName: "mode"))
    package var render: String?
    @Option(
        help: ArgumentHelp(
            """
            Withhold content that its publisher reserves against this use: ai-train, ai-input or search. \
            Repeatable.
            """, valueName: "purpose"))
    var purpose: [String] = []

    package init() {}

    package func apply(to plan: inout CrawlPlan) {
        plan.render = render
        plan.purposes = CrawlPlan.joined(purpose)
    }
}

/// What a command sends to the sites of its own URLs. A server takes none of these, because its callers
/// choose the URLs.
package struct SessionOptions: ParsableArguments {
    @Option(
        name: [.customShort("H"), .long], parsing: .unconditionalSingleValue,
        help: ArgumentHelp("Send this header, as 'Name: value'. Repeatable.", valueName: "field"))
    var header: [String] = []
    @Option(
        help: ArgumentHelp(
            "Send this --header to other sites too, because it has no secret. Repeatable.", valueName: "name")
    )
    var publicHeader: [String] = []
    @OptionGroup var cookies: CookieOptions

    package init() {}

    package func apply(to plan: inout CrawlPlan, isQuiet: Bool = false) throws {
        plan.header = header
        plan[option: "public-header"].words = publicHeader
        plan.cookies = try cookies.plan(isQuiet: isQuiet)
    }
}

extension CrawlPlan {
    /// Joins values with spaces, as their configuration key expects; nil without any.
    static func joined(_ values: [String]) -> String? { values.isEmpty ? nil : values.joined(separator: " ") }
}

internal import Foundation
package import MocraEngine
package import MocraFastPath

/// The flags, keys and variables of a command that fetches one URL, resolved as for a crawl.
package struct RequestSettings {
    /// The sections whose errors fail the command. Other variables in the environment may be meant for a
    /// node.
    private static let sections = [
        "download_config", "downloaders", "identity", "usage", "crawler", "politeness", "policy", "frontier",
    ]

    package var configuration: EngineConfiguration
    package let headers: [HeaderField]
    /// Nil uses those of the environment.
    package let proxies: [FetchProxy]?
    package private(set) var layers: ConfigurationLayers
    private let plan: CrawlPlan

    /// - Parameter module: A module's file, whose settings apply unless `--config` names another.
    package init(
        _ connection: ConnectionOptions, _ session: SessionOptions, _ pages: PageOptions? = nil,
        module: String? = nil
    ) throws {
        var plan = CrawlPlan(moduleFile: module)
        connection.apply(to: &plan)
        try session.apply(to: &plan)
        pages?.apply(to: &plan)
        self.plan = plan
        layers = ConfigurationLayers(file: plan.settingsFile)
        if plan.config == nil, plan.identity == nil { try layers.checkModuleHasNoIdentity() }
        if layers.proxy != nil, plan.proxies == nil {
            Terminal.printError("mocra: warning: [proxy] applies only to a node: use --proxy instead")
        }
        try layers.assign((plan.set ?? []).filter(CrawlPlan.isDownloaderSetting))
        configuration = try plan.engineConfiguration(
            over: try Self.read(layers, file: plan.config), state: nil)
        try plan.checkIdentityAndPurposes(configuration)
        proxies = try plan.fetchProxies()
        headers = try plan.header.map { line in
            do throws(FetchError) {
                return try HeaderField(line: line)
            } catch {
                throw ExitError(ExitError.wrongUse, "--header: \(error.message)")
            }
        }
    }

    package var followsCookies: Bool { plan.cookies != nil }

    /// The initial cookies, if the command was given this URL.
    package func cookies(for url: WebURL) throws -> [Cookie] { try plan.cookies?.cookies([url]) ?? [] }

    private static func read(_ layers: ConfigurationLayers, file: String?) throws(ExitError)
        -> EngineConfiguration
    {
        var all = layers.configuration
        do throws(FileFaults) {
            all = try layers.finish()
        } catch {
            let own = error.faults.filter { fault in
                let text = (fault.file + " " + fault.key).lowercased()
                return fault.file == file || sections.contains(where: text.contains)
            }
            guard own.isEmpty else {
                throw ExitError(ExitError.wrongUse, own.map(\.description).joined(separator: "\n"))
            }
        }
        var configuration = EngineConfiguration()
        configuration.download = all.download
        configuration.identity = all.identity
        configuration.usage = all.usage
        configuration.crawler = all.crawler
        configuration.politeness = all.politeness
        configuration.policy = all.policy
        configuration.frontier.blockLists = all.frontier.blockLists
        return configuration
    }
}

extension Seed {
    /// As `init(argument:)`, but credentials in the URL are dropped with a warning.
    package init(page text: String) throws(ExitError) {
        guard let url = try? WebURL(text), url.hasCredentials else {
            try self.init(argument: text)
            return
        }
        Terminal.printError("mocra: warning: credentials in a URL are not sent; use -H 'Authorization: …'")
        self.init(url.withoutCredentials)
    }

    /// Parses a command's URL or domain.
    package init(argument text: String) throws(ExitError) {
        // Many file names are valid domains too.
        var isDirectory: ObjCBool = false
        if !text.contains(":"), text.contains("."),
            unsafe FileManager.default.fileExists(atPath: text, isDirectory: &isDirectory),
            !isDirectory.boolValue
        {
            throw ExitError(
                ExitError.wrongUse,
                "\(text) is a file: pass it with its flag, such as --from,"
                    + " or write https://\(text) for the site"
            )
        }
        do {
            try self.init(text)
        } catch {
            throw ExitError(ExitError.wrongUse, error.message)
        }
    }
}

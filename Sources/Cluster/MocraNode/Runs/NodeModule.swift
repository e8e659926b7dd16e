public import MocraEngine

/// A module that a node runs on request or on a schedule.
public struct NodeModule: Sendable {
    public private(set) var name: String
    public let version: Int
    /// Its schedule; nil if it runs only on request.
    public let cron: String?
    /// Its steps, one per line; empty for a compiled module.
    public let graph: String
    /// Identifies the module's definition: a hash for a declared module, and the version for a compiled one.
    let digest: String
    /// A declared module's text together with its seed lists. Nil for a compiled module.
    private(set) var definition: String?
    /// Nil for a compiled module, whose fields are not known in advance.
    private(set) var itemFields: [String]?
    private(set) var fieldTypes: [DeclaredFieldType] = []
    /// A declared module runs no code of its own that could block a loop.
    private(set) var isDeclared = false
    private(set) var sharesLoops = false
    /// The routes that start its runs, if it only stands for the modules that those runs bring along.
    private(set) var ownRoutes: String?
    let traits: ModuleTraits
    let register: @Sendable (Engine) throws(EngineError) -> Void

    /// A module that a file declares.
    public init(_ module: DeclaredModule) {
        name = module.name
        version = module.version
        cron = module.cron
        graph = module.graph
        digest = module.digest
        definition = module.digestWithSeeds
        itemFields = module.itemFields
        fieldTypes = module.fieldTypes
        isDeclared = true
        traits = ModuleTraits(module)
        register = { engine throws(EngineError) in try engine.register(module) }
    }

    /// A module that is compiled in.
    public init<M: Module>(_ module: M, cron: String? = nil) {
        name = M.name
        version = M.version
        digest = "\(M.version)"
        traits = ModuleTraits(module)
        self.cron = cron
        graph = ""
        register = { engine throws(EngineError) in try engine.register(module) }
    }

    /// A spider that is compiled in.
    public init<S: Spider>(_ spider: S, cron: String? = nil) {
        name = S.name
        version = S.version
        digest = "\(S.version)"
        traits = ModuleTraits(spider)
        self.cron = cron
        graph = ""
        register = { engine throws(EngineError) in try engine.register(spider) }
    }

    /// The module on the I/O loops that the node's runs share, so that its runs need no threads of their own.
    ///
    /// Its code must not block or compute for long, which would delay every other run on the loop.
    public func sharingLoops() -> NodeModule {
        var module = self
        module.sharesLoops = true
        return module
    }
}

extension NodeModule {
    /// Stands for the jobs of the scrape API, each of which has a module of its own.
    static var scrapeAPI: NodeModule {
        var module = NodeModule(ScrapeModule(ScrapeRequest(kind: .batch)))
        module.isDeclared = true
        module.ownRoutes = "the routes under /v2"
        return module
    }

    /// Stands for the jobs of `mocra crawl`, likewise.
    static var jobs: NodeModule {
        var module = NodeModule(SiteModule(starts: []))
        module.name = NodeJob.moduleName
        module.isDeclared = true
        module.ownRoutes = "POST /jobs"
        return module
    }

    /// Nil for a module without `cron`.
    func schedule() throws(NodeError) -> CronExpression? {
        guard let cron else { return nil }
        do {
            return try CronExpression(cron)
        } catch {
            throw .configuration("module \"\(name)\": cron: \(error)")
        }
    }
}

import MocraEngine

/// Keeps a node's configuration and data within `node.region`.
enum RegionRules {
    /// Validates the node's region and its sinks', and reads the directory.
    ///
    /// Errors: `FileFaults`, `NodeError.configuration`.
    static func read(_ setup: NodeSetup) throws -> RegionDirectory? {
        let node = setup.configuration.node
        if let region = node.region, !RegionDirectory.isName(region) {
            throw NodeError.configuration(
                "node.region: found \(region.debugDescription), accepted: \(RegionDirectory.nameAccepted)")
        }
        for (name, sink) in setup.usedSinks {
            try check(sink.common.dataRegion, of: "sink \(name)", setup.configuration)
        }
        try check(setup.configuration.backup.region, of: "the backup", setup.configuration)
        guard let path = node.regionDirectory else { return nil }
        guard let region = node.region else {
            throw NodeError.configuration("node.region_directory needs node.region")
        }
        return try RegionDirectory(path: path, own: region)
    }

    /// Refuses a destination that declares a region other than the node's.
    static func check(_ region: String?, of destination: String, _ configuration: EngineConfiguration)
        throws(NodeError)
    {
        guard let region, region != configuration.node.region else { return }
        throw .configuration(mismatch(destination, region, configuration))
    }

    private static func mismatch(_ subject: String, _ region: String, _ configuration: EngineConfiguration)
        -> String
    {
        "\(subject) is in region \(region), but node.region is \(configuration.node.region ?? "not set")"
    }

    /// Records the region in the data directory, and refuses a directory of another region. Backups contain
    /// the record, so this also refuses one that was restored in the wrong region.
    static func claimDataDirectory(_ configuration: EngineConfiguration) throws(NodeError) {
        let directory = configuration.node.dataDirectory
        let path = directory + "/region"
        let stored: [UInt8]?
        do throws(StoreError) {
            stored = try SmallFile.load(path)
            if stored == nil, let region = configuration.node.region {
                try DurableFile.save(path, Array("\(region)\n".utf8))
            }
        } catch {
            throw .store(error)
        }
        guard let stored else { return }
        let region = String(decoding: stored.prefix { $0 != UInt8(ascii: "\n") }, as: UTF8.self)
        guard RegionDirectory.isName(region) else { throw .damaged(path: path, reason: "it names no region") }
        guard region != configuration.node.region else { return }
        let reason = mismatch("the data in \(directory)", region, configuration)
        throw .configuration("\(reason): correct that, or delete \(path) to move the data")
    }

    /// Refuses a reload that changes the region, or that moves an account with unfinished runs away.
    static func checkReload(from old: NodeSetup, to new: NodeSetup, _ runs: RunIndex?)
        async throws
    {
        guard old.configuration.node.region == new.configuration.node.region else {
            throw NodeError.configuration("node.region cannot be reloaded: restart the node")
        }
        guard let regions = new.regions, regions != old.regions else { return }
        for run in await runs?.recentRuns(in: .all) ?? [] where !run.state.isOver || run.state == .suspended {
            guard let reason = regions.refusal(of: run.account) else { continue }
            throw NodeError.configuration(
                "\(reason), where run \(run.id) is unfinished: wait for it or cancel it")
        }
    }
}

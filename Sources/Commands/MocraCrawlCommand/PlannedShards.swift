// What `-o FILE.tar` means for a plan.
internal import MocraEngine

extension CrawlPlan {
    /// The outputs that are tar shards, local or in an object store.
    package var shardOutputs: [String] {
        outputs.filter { output in
            if RemoteFiles.store(for: output) != nil {
                return RemoteFiles.place(of: output).lowercased().hasSuffix(".tar")
            }
            return output.lowercased().hasSuffix(".tar") && FilePaths.urlScheme(of: output) == nil
                && !output.hasPrefix(JobPlace.sinkPrefix) && !ComponentRegistry.commandLine.isRemote(output)
        }
    }

    var savesFiles: Bool { files?.directory != nil || !shardOutputs.isEmpty }

    /// Which files a crawl without modules saves, and where. Nil if it saves none.
    func saving() throws -> FileSaving? {
        guard let shards = shardOutputs.first else { return try files?.saving() }
        var chosen = files ?? FilePlan()
        let isLocal = RemoteFiles.store(for: shards) == nil
        chosen.directory = isLocal ? FilePaths.folder(of: shards) : TemporaryFiles.parent
        var saving = try chosen.saving()
        saving?.fillsShards = true
        return saving
    }

    /// Refuses the options that tar shards cannot be combined with.
    func checkShards(in place: JobPlace?) throws(ExitError) {
        let shards = shardOutputs
        guard let first = shards.first else { return }
        let problem: String? =
            if shards.count > 1 {
                "a file goes to one shard: use only one .tar output"
            } else if files?.directory != nil {
                "the files go to the shards: omit --save"
            } else if module != nil {
                "the \(moduleFlag) file defines the crawl, so use --save DIR for its files"
            } else if let place, DataKeys.key(for: "\(place.lists)/shard.tar") != nil {
                "tar shards cannot wait in the node's encrypted directory: use --save"
            } else {
                nil
            }
        guard let problem else { return }
        throw ExitError(ExitError.wrongUse, "-o \(RemoteFiles.place(of: first)): \(problem)")
    }
}

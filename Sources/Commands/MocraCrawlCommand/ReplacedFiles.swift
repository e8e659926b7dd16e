// Which existing files a command's outputs would replace, and whether it also reads one of them.
internal import Glibc
internal import MocraEngine

/// A regular file, however its path is spelled.
private struct FileIdentity: Equatable {
    let device: dev_t
    let inode: ino_t
    let size: Int

    /// Nil if there is no such file.
    ///
    /// - Parameter stream: The descriptor for which `-` stands.
    init?(_ path: String, stream: Int32) {
        var status = stat()
        guard unsafe (path == "-" ? fstat(stream, &status) : stat(path, &status)) == 0,
            status.st_mode & S_IFMT == S_IFREG
        else { return nil }
        device = status.st_dev
        inode = status.st_ino
        size = status.st_size
    }

    static func == (left: Self, right: Self) -> Bool {
        left.device == right.device && left.inode == right.inode
    }
}

extension CrawlOutputs {
    /// The files with content that the outputs would truncate or delete.
    func replacedFiles(appending: [String]) -> [String] {
        let formats = ["jsonl", "csv", "parquet", "warc", "tar"]
        return outputs.filter { formats.contains($0.sink.format) && !appending.contains($0.path) }
            .flatMap { files(of: $0.path) }
            .filter { FileIdentity($0, stream: -1)?.size ?? 0 > 0 }
    }

    /// Refuses an output that is a file of the plan, one of `others`, or another output.
    ///
    /// - Parameter others: The paths that the command reads, each with its flag.
    package func checkInputsAreKept(_ others: [(flag: String, path: String)]) throws {
        let inputs = others + (try plan.inputFiles())
        let identities = inputs.map { FileIdentity($0.path, stream: STDIN_FILENO) }
        var written: [FileIdentity] = []
        for (output, sink) in outputs {
            let name = sink.isLocal ? output : RemoteFiles.place(of: output)
            let files = files(of: output).compactMap { FileIdentity($0, stream: STDOUT_FILENO) }
            for (input, identity) in zip(inputs, identities) {
                let isSameObject = sink.uploads && RemoteFiles.place(of: input.path) == name
                guard isSameObject || identity.map(files.contains) == true else { continue }
                throw ExitError(
                    ExitError.wrongUse,
                    "-o \(name) would overwrite the file of \(input.flag): choose another output")
            }
            guard !files.contains(where: written.contains) else {
                throw ExitError(
                    ExitError.wrongUse, "-o \(name) is the same file as another output: list it once")
            }
            written += files
        }
    }

    /// The paths to which an output writes, as far as they exist.
    private func files(of output: String) -> [String] {
        guard !ComponentRegistry.commandLine.isRemote(output) else { return [] }
        guard plan.rotates else { return [output] }
        let parts = NumberedFiles(output)
        return parts.numbers().map(parts.path)
    }
}

extension CrawlPlan {
    /// The files that its flags name for reading, and its modules' seed lists.
    fileprivate func inputFiles() throws -> [(flag: String, path: String)] {
        let single = [
            (moduleFlag, module), ("--config", config), ("--ca-file", caFile), ("--identity", identity),
            ("--output-secret", outputSecret),
        ]
        let lists = spider == nil ? try declaredModules()?.flatMap(\.seedFiles) ?? [] : []
        return single.compactMap { flag, path in path.map { (flag, $0) } }
            + Self.watchedLists.flatMap { name, paths in
                self[keyPath: paths].orEmpty.map { ("--" + name, $0) }
            }
            + lists.map { ("a module's start", $0) }
    }
}

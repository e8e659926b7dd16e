// `mocra backup` and `mocra restore`, for the state of a node or a crawl.
import ArgumentParser
internal import Foundation
internal import Glibc
internal import MocraBackup
internal import MocraCluster
internal import MocraCrawlCommand
internal import MocraEngine
internal import MocraFastPath

struct BackupCommand: ParsableCommand {
    static let configuration = CommandConfiguration(
        commandName: "backup",
        abstract: "Back up a crawl or node, even while it runs.",
        discussion: """
            A backup is crash-consistent: a restored crawl resumes from the time of the backup and fetches \
            later pages again. Files that a sink's `path` places outside the directory are not included.

            The backup of a cluster member includes its Raft log, and records and prints its log position.
            """,
        subcommands: [Snapshot.self, Stream.self, List.self])

    struct Source: ParsableArguments {
        @Option(
            help: ArgumentHelp(
                "Node data directory or crawl state directory to back up.", valueName: "directory"))
        var dataDir = "data"
        @Option(
            help: ArgumentHelp(
                "The node's raft.data_dir, if it is not `raft` in the data directory.", valueName: "directory"
            ))
        var raftDir: String?
        @OptionGroup var keys: KeyOptions

        func load() throws(ExitError) -> BackupSource {
            BackupSource(dataDir: dataDir, raftDir: raftDir, configuration: try keys.load())
        }
    }

    /// Rejects a destination that is neither a local path nor the URL of an object store.
    static func check(_ destination: String, _ flag: String) throws {
        guard let reason = RemoteFiles.refusal(of: destination) else { return }
        let isKnown = RemoteFiles.store(for: destination) != nil
        throw ValidationError("\(flag): \(reason)\(isKnown ? "" : " or s3://BUCKET/KEY")")
    }

    struct Snapshot: ParsableCommand {
        static let configuration = CommandConfiguration(
            commandName: "snapshot", abstract: "Write a backup to one compressed tar archive.",
            discussion: "Example: mocra backup snapshot --data-dir data --output node.tar.zst")

        @OptionGroup var source: Source
        @Option(
            name: .shortAndLong,
            help: ArgumentHelp(
                "Archive to create (NAME.tar.zst), as a path or an s3:// URL.", valueName: "file"))
        var output: String
        @Option(
            help: ArgumentHelp(
                "Fail unless the backup covers this Raft log index, such as a commit index from `mocra"
                    + " cluster status`.", valueName: "index"))
        var position: UInt64?

        func validate() throws {
            try BackupCommand.check(output, "--output")
            let name = FilePaths.urlScheme(of: output) == nil ? output : RemoteFiles.place(of: output)
            guard name.hasSuffix(".tar.zst") else {
                throw ValidationError("--output \(name.debugDescription): the name must end in .tar.zst")
            }
        }

        func run() throws {
            let source = try source.load()
            let raft = try source.raft(covering: position)
            if let position {
                guard let raft else {
                    throw ExitError(
                        ExitError.wrongUse, "--position: \(source.dataDir) has no Raft state: use --raft-dir")
                }
                guard raft.position >= position else {
                    throw ExitError(
                        ExitError.failed,
                        "--position \(position): this member has committed its log only up to"
                            + " \(raft.position): retry when it has caught up, or back up the leader")
                }
            }
            let snapshot = try source.open(raft)
            let target = try ExitError.reporting { () throws(StoreError) in try BackupDestination(output) }
            let partial = BackupArchive.partialPath(of: output)
            let signals = Signals { _ in
                unsafe unlink(partial)
                _exit(ExitError.interrupted)
            }
            defer { withExtendedLifetime(signals) {} }
            let summary = try BackupProgress.show { progress throws(StoreError) in
                try target.writeArchive(snapshot, onProgress: progress)
            }
            let size = try? FileManager.default.attributesOfItem(atPath: output)[.size] as? Int
            let compressed = target.isRemote ? "" : ", \(HumanText.bytes(size ?? 0)) compressed"
            Terminal.printError("mocra: \(target.place): \(summary)\(compressed)")
            if let raft { Terminal.printError("mocra: \(target.place): \(raft.text)") }
            DirectoryRuns(in: source.dataDir).warnAboutOmittedFiles()
        }
    }

    struct Stream: AsyncParsableCommand {
        static let configuration = CommandConfiguration(
            commandName: "stream",
            abstract: "Add incremental backups to a directory or to S3.",
            discussion: """
                Each backup is named by its timestamp. Unchanged files are shared between backups and \
                stored once.

                Example: mocra backup stream --data-dir data --destination /backup/node --every 10m --keep \
                144
                """)

        @OptionGroup var source: Source
        @Option(help: ArgumentHelp("Directory or s3:// URL that holds the backups.", valueName: "directory"))
        var destination: String
        @Option(
            help: ArgumentHelp(
                "Repeat at this interval, such as 10m, until interrupted. By default, back up once.",
                valueName: "time"))
        var every: String?
        @Option(
            help: ArgumentHelp(
                "Number of this directory's backups to retain. Older ones are deleted.", valueName: "count"))
        var keep: Int?
        @Flag(
            help: ArgumentHelp(
                "Then delete the destination's backups of other directories, including this one before a wipe"
                    + " or a restore."))
        var deleteOthers = false

        func validate() throws {
            try BackupCommand.check(destination, "--destination")
            guard keep ?? 1 > 0 else { throw ValidationError("--keep must be at least 1") }
            guard !deleteOthers || every == nil else {
                throw ValidationError("--delete-others confirms one deletion: omit --every")
            }
        }

        func run() async throws {
            let everyMs = try every.map { try TimeSpan.milliseconds($0, flag: "--every") }
            if let everyMs, everyMs < 1_000 {
                throw ExitError(
                    ExitError.wrongUse, "--every \(every ?? ""): the interval must be at least 1s")
            }
            let source = try source.load()
            let work = Task {
                while true {
                    let startedAt = LoopInstant.now()
                    guard let everyMs else { return try add(source) }
                    do {
                        try add(source)
                    } catch let ending as ExitError {
                        // The error, such as a full disk, may be gone at the next interval.
                        Terminal.printError("mocra: \(ending.message ?? "")")
                    }
                    let leftMs = max(0, everyMs - startedAt.milliseconds(to: .now()))
                    try await Task.sleep(for: .milliseconds(leftMs))
                }
            }
            // The first signal lets the current backup finish. A second leaves a partial one, which the next
            // backup removes.
            let signals = Signals { count in
                if count > 1 { _exit(ExitError.forced) }
                work.cancel()
            }
            defer { withExtendedLifetime(signals) {} }
            do {
                try await work.value
            } catch is CancellationError {
                throw ExitError(ExitError.interrupted)
            }
        }

        private func add(_ source: BackupSource) throws {
            let raft = try source.raft()
            let snapshot = try source.open(raft)
            let policy = Backup.Policy(keep: keep, deletesOthers: deleteOthers)
            var (place, warning): (String, String?) = ("", nil)
            let summary = try BackupProgress.show { progress throws(StoreError) in
                let target = try BackupDestination(destination)
                let made = try target.add(snapshot, policy: policy, onProgress: progress)
                place = "\(target.place)/\(made.name)"
                warning = made.summary.warning(about: target.place)
                return made.summary
            }
            Terminal.printError("mocra: \(place): \(summary)")
            if let raft { Terminal.printError("mocra: \(place): \(raft.text)") }
            if let warning { Terminal.printError("mocra: warning: \(warning)") }
            DirectoryRuns(in: source.dataDir).warnAboutOmittedFiles()
        }
    }
}

struct RestoreCommand: ParsableCommand {
    static let configuration = CommandConfiguration(
        commandName: "restore",
        abstract: "Restore a backup to a new directory.",
        discussion: """
            Verifies the checksum of every file and never overwrites existing data. Given several backups, \
            restores the newest, or the one that --at selects. Afterwards, start the node or resume the \
            crawl from the new directory.

            Example: mocra restore node.tar.zst --data-dir data-2
            Example: mocra restore s3://backups/node --at 2026-01-31T03:00:00Z --data-dir data-2
            """)

    @Argument(help: ArgumentHelp("Archive from `backup snapshot`, or destination of `backup stream`."))
    var backup: String
    @Option(help: ArgumentHelp("New or empty directory to restore into.", valueName: "directory"))
    var dataDir: String
    @Option(
        help: ArgumentHelp(
            "New or empty directory for the Raft state, if raft.data_dir is set.", valueName: "directory"))
    var raftDir: String?
    @Option(
        help: ArgumentHelp(
            "Restore the latest backup at or before this RFC 3339 time, backup name or Raft log position.",
            valueName: "time|position"))
    var at: String?
    @OptionGroup var keys: KeyOptions

    func validate() throws {
        try BackupCommand.check(backup, "<backup>")
        try LocalPath.check(["--data-dir": dataDir, "--raft-dir": raftDir])
        if let at, RestorePoint.Limit(at) == nil {
            throw ValidationError(
                "--at: found \(at.debugDescription), accepted: a time such as 2026-01-31T03:00:00Z, a"
                    + " backup's name, or a Raft log position")
        }
    }

    func run() throws {
        if let raftDir, let names = try? FileManager.default.contentsOfDirectory(atPath: raftDir),
            names.contains(where: { $0 != "lost+found" })
        {
            throw ExitError(ExitError.wrongUse, "--raft-dir: \(raftDir) is not empty")
        }
        let configuration = try keys.load()
        let region = configuration.backup.region ?? configuration.node.region
        let source = try ExitError.reporting { () throws(StoreError) in try BackupDestination(backup) }
        guard source.isRemote || FileManager.default.fileExists(atPath: backup) else {
            throw ExitError(ExitError.wrongUse, "\(backup): no such backup")
        }
        let chosen = try choose(in: source)
        let (name, summary) = try ExitError.reporting { () throws(StoreError) in
            try source.restore(chosen, to: dataDir, region: region)
        }
        if let name { Terminal.printError("mocra: restored the backup \(name) from \(source.place)") }
        Terminal.printError("mocra: \(dataDir): \(summary)")
        // The newest backup may be that of a wiped node. A failure of this check does not fail the restore.
        if at == nil, let name, let other = try? source.newest(ofAnotherDirectoryThan: name) {
            Terminal.printError(
                "mocra: warning: \(source.place) also has backups of another directory: if this one was"
                    + " wiped, restore with --at \(other)")
        }
        DirectoryRuns(in: dataDir).warnAboutOmittedFiles()
        guard let raft = try RaftReport(dataDir + "/raft") else {
            if raftDir != nil { Terminal.printError("mocra: --raft-dir: the backup has no Raft state") }
            return
        }
        if let raftDir {
            try ExitError.reporting { () throws(StoreError) in
                try DataDirectory.make(raftDir)
                try Keyring.read(in: dataDir)?.write(in: raftDir)
            }
            try move(raft.path, to: raftDir)
        }
        let path = raftDir ?? raft.path
        Terminal.printError("mocra: \(path): \(raft.text)")
        Terminal.printError(
            "mocra: a restored node cannot rejoin as its old member. If the cluster is lost, run `mocra"
                + " cluster recover --force`. If the cluster is running, remove \(path) to join as a new"
                + " member")
    }

    /// The name of the backup that `--at` selects.
    private func choose(in source: BackupDestination) throws(ExitError) -> String? {
        guard let at, let limit = RestorePoint.Limit(at) else { return nil }
        guard !source.isArchive else {
            throw ExitError(
                ExitError.wrongUse, "--at needs the destination of `backup stream`, not a snapshot")
        }
        if let name = try ExitError.reporting({ () throws(StoreError) in try source.latest(atOrBefore: limit)
        }) {
            return name
        }
        var hint = "see `mocra backup ls`"
        if case .position = limit { hint += "; only the backups of cluster members have a position" }
        throw ExitError(ExitError.failed, "\(source.place) has no backup at or before \(at): \(hint)")
    }

    /// Moves the contents, because the target may be a mount point.
    private func move(_ source: String, to target: String) throws(ExitError) {
        let files = FileManager.default
        do {
            let paths = [source, target].map { URL(fileURLWithPath: $0).resolvingSymlinksInPath().path }
            guard paths[0] != paths[1] else { return }
            for name in try files.contentsOfDirectory(atPath: source) {
                try files.copyItem(atPath: "\(source)/\(name)", toPath: "\(target)/\(name)")
            }
            try DurableFile.syncTree(target, withFiles: true)
            try files.removeItem(atPath: source)
        } catch {
            let reason = (error as? FileDescriptor.Failure)?.reason ?? error.localizedDescription
            throw ExitError(ExitError.disk, "--raft-dir: \(source) cannot be moved to \(target): \(reason)")
        }
    }
}

/// Shows the progress of a long copy.
private enum BackupProgress {
    /// Shows a live line if there is a terminal, and converts store errors to an `ExitError`.
    static func show(
        _ body: ((Backup.Summary) -> Void) throws(StoreError) -> Backup.Summary
    ) throws(ExitError) -> Backup.Summary {
        defer { if Terminal.isInteractive { Terminal.clearLive() } }
        do throws(StoreError) {
            return try body { if Terminal.isInteractive { Terminal.showLive($0.description) } }
        } catch {
            throw ExitError(error.exitCode, error.description)
        }
    }
}

// `mocra backup` and `mocra restore`: copies of what a node or a crawl keeps, also while it runs.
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
        subcommands: [Snapshot.self, Stream.self])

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

        /// Call this before copying, so that the copy covers the reported position. A member stores its
        /// commit index lazily, so this waits briefly for it to reach `position`, or else the end of the log.
        func raft(covering position: UInt64? = nil) throws(Ending) -> RaftReport? {
            let named = try raftDir.map(RaftReport.required)
            guard var report = try named == nil ? RaftReport(dataDir + "/raft") : named else { return nil }
            let wanted = position ?? report.summary.lastIndex
            let deadline = LoopInstant.now().advanced(byMs: 2_000)
            while report.position < wanted, LoopInstant.now() < deadline {
                usleep(100_000)
                report = try RaftReport.required(report.path)
            }
            return report
        }

        func open(_ raft: RaftReport?) throws(Ending) -> DirectorySnapshot {
            do throws(StoreError) {
                return try DirectorySnapshot(
                    dataDir, raft: raft.map { .init(path: $0.path, record: $0.json) })
            } catch {
                throw Ending(error.exitCode, "--data-dir: \(error)")
            }
        }
    }

    struct Snapshot: ParsableCommand {
        static let configuration = CommandConfiguration(
            commandName: "snapshot", abstract: "Write a backup to one compressed tar archive.",
            discussion: "Example: mocra backup snapshot --data-dir data --output node.tar.zst")

        @OptionGroup var source: Source
        @Option(
            name: .shortAndLong, help: ArgumentHelp("Archive to create (NAME.tar.zst).", valueName: "file"))
        var output: String
        @Option(
            help: ArgumentHelp(
                "Fail unless the backup covers this Raft log index, such as a commit index from `mocra"
                    + " cluster status`.", valueName: "index"))
        var position: UInt64?

        func validate() throws {
            try LocalPath.check(["--output": output])
            guard output.hasSuffix(".tar.zst") else {
                throw ValidationError("--output \(output.debugDescription): the name must end in .tar.zst")
            }
        }

        func run() throws {
            let raft = try source.raft(covering: position)
            if let position {
                guard let raft else {
                    throw Ending(
                        Ending.wrongUse, "--position: \(source.dataDir) has no Raft state: use --raft-dir")
                }
                guard raft.position >= position else {
                    throw Ending(
                        Ending.failed,
                        "--position \(position): this member has committed its log only up to"
                            + " \(raft.position): retry when it has caught up, or back up the leader")
                }
            }
            let snapshot = try source.open(raft)
            let partial = BackupArchive.partialPath(of: output)
            let signals = Signals { _ in
                unsafe unlink(partial)
                _exit(Ending.interrupted)
            }
            defer { withExtendedLifetime(signals) {} }
            let summary = try BackupProgress.show { progress throws(StoreError) in
                try BackupArchive.write(snapshot, to: output, onProgress: progress)
            }
            let size = try? FileManager.default.attributesOfItem(atPath: output)[.size] as? Int
            Terminal.printError(
                "mocra: \(output): \(BackupProgress.text(summary)), \(HumanText.bytes(size ?? 0))"
                    + " compressed")
            if let raft { Terminal.printError("mocra: \(output): \(raft.text)") }
        }
    }

    struct Stream: AsyncParsableCommand {
        static let configuration = CommandConfiguration(
            commandName: "stream",
            abstract: "Add incremental backups to a directory.",
            discussion: """
                Each backup is a subdirectory named by its timestamp. Immutable files are shared between \
                backups and stored once.

                Example: mocra backup stream --data-dir data --destination /backup/node --every 10m --keep \
                144
                """)

        @OptionGroup var source: Source
        @Option(help: ArgumentHelp("Directory that holds the backups.", valueName: "directory"))
        var destination: String
        @Option(
            help: ArgumentHelp(
                "Repeat at this interval, such as 10m, until interrupted. By default, back up once.",
                valueName: "time"))
        var every: String?
        @Option(
            help: ArgumentHelp("Number of backups to retain. Older ones are deleted.", valueName: "count"))
        var keep: Int?

        func validate() throws {
            try LocalPath.check(["--destination": destination])
            guard keep ?? 1 > 0 else { throw ValidationError("--keep must be at least 1") }
        }

        func run() async throws {
            let everyMs = try every.map { try TimeSpan.milliseconds($0, flag: "--every") }
            if let everyMs, everyMs < 1_000 {
                throw Ending(Ending.wrongUse, "--every \(every ?? ""): the interval must be at least 1s")
            }
            let work = Task {
                while true {
                    let startedAt = LoopInstant.now()
                    guard let everyMs else { return try add() }
                    do {
                        try add()
                    } catch let ending as Ending {
                        // There may be room again next time.
                        Terminal.printError("mocra: \(ending.message ?? "")")
                    }
                    let leftMs = max(0, everyMs - startedAt.milliseconds(to: .now()))
                    try await Task.sleep(for: .milliseconds(leftMs))
                }
            }
            // One that is being made is finished; a second signal leaves it half done, which the next one
            // clears away.
            let signals = Signals { count in
                if count > 1 { _exit(Ending.forced) }
                work.cancel()
            }
            defer { withExtendedLifetime(signals) {} }
            do {
                try await work.value
            } catch is CancellationError {
                throw Ending(Ending.interrupted)
            }
        }

        private func add() throws {
            let raft = try source.raft()
            let snapshot = try source.open(raft)
            var name = ""
            let summary = try BackupProgress.show { progress throws(StoreError) in
                let made = try BackupFolder.write(
                    snapshot, in: destination, at: .now(), keeping: keep, onProgress: progress)
                name = made.name
                return made.summary
            }
            Terminal.printError("mocra: \(destination)/\(name): \(BackupProgress.text(summary))")
            if let raft { Terminal.printError("mocra: \(destination)/\(name): \(raft.text)") }
        }
    }
}

struct RestoreCommand: ParsableCommand {
    static let configuration = CommandConfiguration(
        commandName: "restore",
        abstract: "Restore a backup to a new directory.",
        discussion: """
            Verifies the checksum of every file and never overwrites existing data. Given a directory of \
            backups, restores the newest. Afterwards, start the node or resume the crawl from the new \
            directory.

            Example: mocra restore node.tar.zst --data-dir data-2
            Example: mocra restore /backup/node --data-dir data-2
            """)

    @Argument(help: ArgumentHelp("Archive from `backup snapshot`, or directory from `backup stream`."))
    var backup: String
    @Option(help: ArgumentHelp("New or empty directory to restore into.", valueName: "directory"))
    var dataDir: String
    @Option(
        help: ArgumentHelp(
            "New or empty directory for the Raft state, if raft.data_dir is set.", valueName: "directory"))
    var raftDir: String?

    func validate() throws {
        try LocalPath.check(["<backup>": backup, "--data-dir": dataDir, "--raft-dir": raftDir])
    }

    func run() throws {
        if let raftDir, let names = try? FileManager.default.contentsOfDirectory(atPath: raftDir),
            names.contains(where: { $0 != "lost+found" })
        {
            throw Ending(Ending.wrongUse, "--raft-dir: \(raftDir) is not empty")
        }
        let attributes = try? FileManager.default.attributesOfItem(atPath: backup)
        guard let kind = attributes?[.type] as? FileAttributeType else {
            throw Ending(Ending.wrongUse, "\(backup): no such backup")
        }
        let summary = try BackupProgress.show { _ throws(StoreError) in
            try kind == .typeDirectory
                ? BackupFolder.restore(backup, to: dataDir) : BackupArchive.restore(backup, to: dataDir)
        }
        Terminal.printError("mocra: \(dataDir): \(BackupProgress.text(summary))")
        guard let raft = try RaftReport(dataDir + "/raft") else {
            if raftDir != nil { Terminal.printError("mocra: --raft-dir: the backup has no Raft state") }
            return
        }
        if let raftDir { try move(raft.path, to: raftDir) }
        let path = raftDir ?? raft.path
        Terminal.printError("mocra: \(path): \(raft.text)")
        Terminal.printError(
            "mocra: a restored node cannot rejoin as its old member. If the cluster is lost, run `mocra"
                + " cluster recover --force`. If the cluster is running, remove \(path) to join as a new"
                + " member")
    }

    /// Moves the contents, because the target may be a mount point.
    private func move(_ source: String, to target: String) throws(Ending) {
        let files = FileManager.default
        do {
            try files.createDirectory(atPath: target, withIntermediateDirectories: true)
            let paths = [source, target].map { URL(fileURLWithPath: $0).resolvingSymlinksInPath().path }
            guard paths[0] != paths[1] else { return }
            for name in try files.contentsOfDirectory(atPath: source) {
                try files.copyItem(atPath: "\(source)/\(name)", toPath: "\(target)/\(name)")
            }
            for name in try files.subpathsOfDirectory(atPath: target) + ["."] where name != "lost+found" {
                let descriptor = unsafe open("\(target)/\(name)", O_RDONLY | O_CLOEXEC)
                defer { close(descriptor) }
                guard fsync(descriptor) == 0 else { throw POSIXError(.EIO) }
            }
            try files.removeItem(atPath: source)
        } catch {
            throw Ending(
                Ending.disk,
                "--raft-dir: \(source) cannot be moved to \(target): \(error.localizedDescription)")
        }
    }
}

/// What long copying tells meanwhile.
private enum BackupProgress {
    static func text(_ summary: Backup.Summary) -> String {
        "\(summary.files) files, \(HumanText.bytes(summary.bytes))"
    }

    /// A live line on a terminal, and nothing elsewhere. Errors come out as the command's.
    static func show(
        _ body: ((Backup.Summary) -> Void) throws(StoreError) -> Backup.Summary
    ) throws(Ending) -> Backup.Summary {
        defer { if Terminal.isInteractive { Terminal.clearLive() } }
        do throws(StoreError) {
            return try body { if Terminal.isInteractive { Terminal.showLive(text($0)) } }
        } catch {
            throw Ending(error.exitCode, error.description)
        }
    }
}

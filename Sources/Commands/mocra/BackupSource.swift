internal import Glibc
internal import MocraBackup
internal import MocraCluster
internal import MocraCrawlCommand
internal import MocraEngine
internal import MocraFastPath
internal import MocraNode

/// The directories to back up, for the commands and for a node's schedule.
struct BackupSource {
    var dataDir: String
    var raftDir: String?
    var configuration: EngineConfiguration

    /// Inspects the Raft directory; nil if there is none. Call this before copying, so that the copy covers
    /// the reported position. A member stores its commit index lazily, so this waits briefly for it to reach
    /// `position`, or else the end of the log.
    func raft(covering position: UInt64? = nil) throws(ExitError) -> RaftReport? {
        let named = try raftDir.map(RaftReport.required)
        let usual = configuration.raftDirectory(of: dataDir) ?? dataDir + "/raft"
        guard var report = try named == nil ? RaftReport(usual) : named else { return nil }
        let wanted = position ?? report.summary.lastIndex
        let deadline = LoopInstant.now().advanced(byMs: 2_000)
        while report.position < wanted, LoopInstant.now() < deadline {
            usleep(100_000)
            report = try RaftReport.required(report.path)
        }
        return report
    }

    func open(_ raft: RaftReport?) throws(ExitError) -> DirectorySnapshot {
        var snapshot: DirectorySnapshot
        do throws(StoreError) {
            snapshot = try DirectorySnapshot(
                dataDir, raft: raft.map { .init(path: $0.path, record: $0.json) })
        } catch {
            throw ExitError(error.exitCode, "--data-dir: \(error)")
        }
        guard snapshot.isEncrypted || !configuration.encryption.isEnabled else {
            throw ExitError(
                ExitError.wrongUse,
                "\(dataDir) is not encrypted, so its backup would not be: run `mocra encryption enable`,"
                    + " or unset encryption.enabled")
        }
        snapshot.region = configuration.backup.region ?? configuration.node.region
        snapshot.position = raft?.position
        return snapshot
    }
}

/// Writes the backups of a node's schedule.
struct ScheduledBackupWriter: NodeBackupWriter {
    private struct Failure: Error, CustomStringConvertible {
        let description: String
    }

    func newest(in destination: String) throws -> WallClockInstant? {
        try BackupDestination(destination).names().last.flatMap(RestorePoint.time(ofName:))
    }

    func add(to destination: String, _ configuration: EngineConfiguration, isCancelled: @escaping () -> Bool)
        throws -> (line: String, warning: String?)
    {
        let source = BackupSource(dataDir: configuration.node.dataDirectory, configuration: configuration)
        var snapshot: DirectorySnapshot
        do throws(ExitError) {
            snapshot = try source.open(try source.raft())
        } catch {
            throw Failure(description: error.message ?? "")
        }
        snapshot.isCancelled = isCancelled
        let target = try BackupDestination(destination)
        let (name, summary) = try target.add(snapshot, policy: .init(keep: configuration.backup.keep)) { _ in
        }
        return ("\(target.place)/\(name): \(summary)", summary.warning(about: target.place))
    }
}

extension Backup.Summary {
    /// A warning that the destination also holds backups of another directory; nil if it holds none.
    func warning(about destination: String) -> String? {
        guard otherBackups > 0 else { return nil }
        return
            "\(destination) keeps \(HumanText.count(otherBackups, "backup")) of another directory,"
            + " such as this one before a"
            + " wipe or a restore: restore one, or delete them with `mocra backup stream --delete-others`"
    }
}

extension DirectoryRuns {
    private static let shownFilesMax: Int = 20

    func warnAboutOmittedFiles() {
        let files = omittedFiles()
        guard !files.isEmpty else { return }
        let more = files.count > Self.shownFilesMax ? ", and \(files.count - Self.shownFilesMax) more" : ""
        Terminal.printError(
            "mocra: warning: the backup omits the earlier items of unfinished runs, so keep these files: "
                + files.prefix(Self.shownFilesMax).joined(separator: ", ") + more)
    }
}

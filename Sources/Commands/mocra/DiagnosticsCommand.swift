// `mocra diagnostics export`: collects a node's state in one file, for troubleshooting.
import ArgumentParser
internal import Foundation
internal import Glibc
internal import MocraBackup
internal import MocraCrawlCommand
internal import MocraEngine

struct DiagnosticsCommand: AsyncParsableCommand {
    static let configuration = CommandConfiguration(
        commandName: "diagnostics", abstract: "Collect information for troubleshooting.",
        subcommands: [Export.self])

    struct Export: AsyncParsableCommand {
        static let configuration = CommandConfiguration(
            commandName: "export", abstract: "Export a node's state, metrics, log and settings.",
            discussion: """
                The bundle contains host names and URLs, but no keys or passwords. If the node does not \
                respond, the bundle records the error.

                Example: mocra diagnostics export diagnostics.tar.zst --config mocra.toml
                """)

        @Argument(help: ArgumentHelp("Output file, named NAME.tar.zst.", valueName: "file"))
        var file: String
        @OptionGroup var node: NodeAddress
        @Option(help: ArgumentHelp("Configuration file whose settings to include.", valueName: "file"))
        var config: String?
        @Option(
            help: ArgumentHelp(
                "Raft directory whose log position and members to include, even if the node is down.",
                valueName: "directory"))
        var raftDir: String?

        private static let routes = [
            ("health.json", "/health"), ("ready.json", "/ready"), ("status.json", "/status"),
            ("metrics.txt", "/metrics"), ("engine.json", "/observability/engine"),
            ("log.json", "/observability/logs?limit=1000"), ("runs.json", "/runs?limit=200"),
            ("modules.json", "/modules"), ("schedules.json", "/schedules"), ("dlq.json", "/dlq/stats"),
            ("cluster.json", "/cluster/nodes"),
        ]

        func validate() throws {
            try LocalPath.check(["<file>": file])
            guard file.hasSuffix(".tar.zst") else {
                throw ValidationError("\(file.debugDescription): accepted: NAME.tar.zst")
            }
        }

        func run() async throws {
            var files = [(name: "version.txt", bytes: Array(Self.version.utf8))]
            var fault: ExitError?
            do {
                if let lines = try config.map({ try CrawlPlan.checkedLayers($0).lines(changed: false) }) {
                    files.append(("configuration.txt", Array((lines.joined(separator: "\n") + "\n").utf8)))
                }
            } catch let ending as ExitError {
                // The errors are left out, because they quote the file, which may have secrets.
                fault = ending
                files.append(("configuration.txt.error", Array("invalid: run mocra config check\n".utf8)))
            }
            do throws(ExitError) {
                if let raftDir { files.append(("raft.json", try RaftReport.required(raftDir).json)) }
            } catch {
                fault = error
                files.append(("raft.json.error", Array((error.message ?? "").utf8)))
            }
            for (name, path) in Self.routes {
                do {
                    let (status, bytes) = try await node.answer(path)
                    // A standalone node has no cluster to describe.
                    if name == "cluster.json", status != 200 { continue }
                    let isRefused = status == 401 || status == 403
                    if isRefused {
                        fault = ExitError(
                            ExitError.failed, "most diagnostics need an API key: use --key-file")
                    }
                    files.append((isRefused ? name + ".error" : name, bytes))
                } catch let ending as ExitError {
                    fault = ending
                    files.append((name + ".error", Array((ending.message ?? "").utf8)))
                    // The remaining routes would fail in the same way.
                    break
                }
            }
            do throws(StoreError) {
                try BackupArchive.write(files, to: file)
            } catch {
                throw ExitError(error.exitCode, error.description)
            }
            Terminal.printError("mocra: \(file): \(HumanText.count(files.count, "file"))")
            if let fault { throw fault }
        }

        private static var version: String {
            var system = utsname()
            _ = unsafe uname(&system)
            func text<Field>(_ field: Field) -> String {
                unsafe withUnsafeBytes(of: field) {
                    unsafe String(decoding: $0.prefix { $0 != 0 }, as: UTF8.self)
                }
            }
            return "mocra \(Engine.version)\nLinux \(text(system.release)) \(text(system.machine))\n"
        }
    }
}

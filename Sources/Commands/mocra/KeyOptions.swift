import ArgumentParser
internal import Glibc
internal import MocraCrawlCommand
internal import MocraEngine

/// Where a maintenance command finds `[encryption]` and `[backup]`.
struct KeyOptions: ParsableArguments {
    @Option(
        help: ArgumentHelp(
            "Configuration file with [encryption] and [backup]. MOCRA_ variables apply too.",
            valueName: "file"))
    var config: String?

    /// Reads the configuration, and makes its encryption settings the default for unlocking directories.
    @discardableResult
    func load() throws(ExitError) -> EngineConfiguration {
        let layers = ConfigurationLayers(file: config)
        do throws(FileFaults) {
            _ = try layers.finish()
        } catch {
            // Without a file, a node's variables may be incomplete. Only errors in the keys used here count.
            let text = error.description
            if config != nil || text.contains("encryption.") || text.contains("backup.region") {
                throw ExitError(ExitError.wrongUse, text)
            }
        }
        let settings = layers.configuration.encryption
        DataDirectory.defaultSettings.callback = { settings }
        return layers.configuration
    }
}

extension ExitError {
    /// Runs `body`, and converts a store error to an `ExitError`.
    static func reporting<Value>(_ body: () throws(StoreError) -> Value) throws(ExitError) -> Value {
        do throws(StoreError) {
            return try body()
        } catch {
            throw ExitError(error.exitCode, error.description)
        }
    }
}

extension EngineConfiguration {
    /// `raft.data_dir`, if `directory` is this node's. A restored copy has a Raft directory of its own.
    func raftDirectory(of directory: String) -> String? {
        var (given, own) = (stat(), stat())
        guard raft.isEnabled, unsafe stat(directory, &given) == 0, unsafe stat(node.dataDirectory, &own) == 0,
            (given.st_dev, given.st_ino) == (own.st_dev, own.st_ino)
        else { return nil }
        return raft.dataDirectory
    }
}

import ArgumentParser
internal import MocraCrawlCommand
internal import MocraEngine

struct EncryptionCommand: ParsableCommand {
    static let configuration = CommandConfiguration(
        commandName: "encryption",
        abstract: "Encrypt or decrypt a directory, or rotate its wrapping key.",
        discussion: """
            A conversion needs a stopped node or crawl. If it is interrupted, run it again.

            Example: mocra encryption enable --data-dir data --config mocra.toml
            """,
        subcommands: [Enable.self, Disable.self, Rotate.self])

    struct Target: ParsableArguments {
        @Option(help: ArgumentHelp("Data, state or response cache directory.", valueName: "directory"))
        var dataDir: String
        @Option(
            help: ArgumentHelp(
                "The node's Raft directory, if it is elsewhere (default: raft.data_dir, for node.data_dir).",
                valueName: "directory"))
        var raftDir: String?
        @OptionGroup var keys: KeyOptions

        func validate() throws { try LocalPath.check(["--data-dir": dataDir, "--raft-dir": raftDir]) }

        func conversion(needsKey: Bool = false) throws(ExitError) -> DirectoryConversion {
            let configuration = try keys.load()
            let isBegun = try ExitError.reporting { () throws(StoreError) in
                try Keyring.read(in: dataDir) != nil
            }
            guard !needsKey || isBegun || configuration.encryption.kmsKeyID != nil else {
                throw ExitError(
                    ExitError.wrongUse,
                    "no key: pass --config FILE with [encryption], or set MOCRA_ENCRYPTION__KMS_KEY_ID")
            }
            let raft = configuration.raftDirectory(of: dataDir)
            return DirectoryConversion(dataDir, raft: raftDir ?? raft, configuration.encryption)
        }
    }

    struct Enable: ParsableCommand {
        static let configuration = CommandConfiguration(
            commandName: "enable", abstract: "Encrypt a plain directory in place.")

        @OptionGroup var target: Target

        func run() throws {
            let conversion = try target.conversion(needsKey: true)
            let summary = try ExitError.reporting { () throws(StoreError) in try conversion.enable() }
            Terminal.printError("mocra: \(target.dataDir) is encrypted; files converted: \(summary.files)")
            guard let first = summary.readable.first else { return }
            Terminal.printError(
                "mocra: files that are not mocra's own stay readable: \(summary.readable.count),"
                    + " such as \(first)"
            )
        }
    }

    struct Disable: ParsableCommand {
        static let configuration = CommandConfiguration(
            commandName: "disable", abstract: "Decrypt a directory in place.")

        @OptionGroup var target: Target

        func run() throws {
            let conversion = try target.conversion()
            let check = SealedFileCheck(target.dataDir)
            // The conversion reports problems with the key itself.
            if let fault = check.damage.first { throw ExitError(ExitError.disk, fault) }
            let summary = try ExitError.reporting { () throws(StoreError) in try conversion.disable() }
            for path in check.torn {
                Terminal.printError("mocra: \(path) ended in an incomplete write, which was dropped")
            }
            Terminal.printError(
                "mocra: \(target.dataDir) is not encrypted; files converted: \(summary.files)")
        }
    }

    struct Rotate: ParsableCommand {
        static let configuration = CommandConfiguration(
            commandName: "rotate",
            abstract: "Wrap the data key with another key, without rewriting data.",
            discussion: """
                The node may be running. Update its configuration before it restarts. Earlier backups still \
                need the old key.

                Example: mocra encryption rotate --data-dir data --to kms_key_id=/etc/mocra/new.key
                """)

        @OptionGroup var target: Target
        @Option(
            help: ArgumentHelp(
                "A key of [encryption] that changes. Repeatable. Without it, a key service wraps with the"
                    + " latest version of the same key.", valueName: "key=value"))
        var to: [String] = []

        func run() throws {
            do {
                let keyring = try target.conversion().rotate(changed)
                Terminal.printError(
                    "mocra: \(target.dataDir) now needs the \(keyring.provider) key \(keyring.keyID)")
            } catch let error as StoreError {
                throw ExitError(error.exitCode, error.description)
            }
        }

        private func changed(_ settings: EncryptionConfiguration) throws -> EncryptionConfiguration {
            var configuration = EngineConfiguration()
            configuration.encryption = settings
            for text in to {
                guard let sign = text.firstIndex(of: "=") else {
                    throw ExitError(ExitError.wrongUse, "--to: missing =, accepted: KEY=VALUE")
                }
                let key = "encryption." + text[..<sign].trimmingPrefix("encryption.")
                do throws(ConfigurationError) {
                    try configuration.set(key, String(text[sign...].dropFirst()))
                } catch {
                    throw ExitError(ExitError.wrongUse, "--to: \(error)")
                }
            }
            return configuration.encryption
        }
    }
}

struct DecryptCommand: ParsableCommand {
    static let configuration = CommandConfiguration(
        commandName: "decrypt",
        abstract: "Print an item file or another file of an encrypted directory.",
        discussion: """
            The node may be running. Exits with code 5 if the file is damaged or ends in an incomplete write.

            Example: mocra decrypt data/runs/ID/items.jsonl | jq .title
            """)

    @Argument(help: "The encrypted file.")
    var file: String
    @Option(
        help: ArgumentHelp("The directory that the file came from, if it was moved.", valueName: "directory"))
    var dataDir: String?
    @OptionGroup var keys: KeyOptions

    func run() throws {
        try keys.load()
        do {
            let source = try FileDescriptor.raw(file)
            defer { withExtendedLifetime(source) {} }
            guard let id = SealedFormat.keyID(in: try SealedFile.head(of: source.number)) else {
                // A run without items leaves an empty file.
                if try source.size() == 0 { return }
                throw ExitError(ExitError.wrongUse, "\(file) is not an encrypted item file")
            }
            _ = try DataDirectory.key(withID: id, near: dataDir ?? file)
            try copy(try SealedFile(source.number, key: nil))
        } catch let error as StoreError {
            throw ExitError(error.exitCode, error.description)
        } catch let error as FileDescriptor.Failure {
            throw ExitError(ExitError.disk, "\(file) cannot be read: \(error.reason)")
        }
    }

    /// Prints what the file held when it was opened.
    private func copy(_ sealed: SealedFile) throws {
        let (size, ending) = (sealed.size, sealed.ending)
        var offset = 0
        while offset < size {
            let piece = try sealed.read(
                from: offset, bytesMax: min(SealedFormat.frameBytesMax, size - offset))
            guard !piece.isEmpty else { break }
            try StandardOutput.write(piece)
            offset += piece.count
        }
        guard ending != .clean else { return }
        let what = ending == .torn ? "ends in an incomplete write" : "is damaged or was altered"
        throw ExitError(ExitError.disk, "\(file) \(what) after \(size) bytes")
    }
}

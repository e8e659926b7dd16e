package import ArgumentParser
internal import CMocraOS
internal import Glibc
package import MocraEngine
internal import Synchronization

/// Prepares the process, runs a command and exits with its code.
package enum Program {
    /// The optional types that the executable links.
    static let linkedTypes = Mutex<(sinks: [SinkType], downloaders: [DownloaderType])>(([], []))

    package static func run(
        _ root: any ParsableCommand.Type, sinks: [SinkType] = [], downloaders: [DownloaderType] = []
    ) async {
        SecretArguments.hide()
        linkedTypes.withLock { $0 = (sinks, downloaders) }
        DataDirectory.defaultSettings.callback = { ConfigurationLayers(file: nil).configuration.encryption }
        ListCompression.opener.withLock {
            $0 = { file, bytesMax throws(TextFileError) in
                try ArchiveDecompressor(file, bytesMax: bytesMax)
            }
        }
        // A closed pipe should be a write error, and not kill the process.
        signal(SIGPIPE, SIG_IGN)
        raiseDescriptorLimit()
        limitAllocator()
        do {
            let words: [String] = Array(CommandLine.arguments.dropFirst())
            if let text = try HelpTopic.text(of: root, words: words) { return print(text) }
            var command = try namedCommand(of: root, words: words) ?? root.parseAsRoot()
            try useSuffixList()
            if var command = command as? any AsyncParsableCommand {
                try await command.run()
            } else {
                try command.run()
            }
        } catch {
            end(error, root)
        }
    }

    /// Parses only the subcommand that the first word names, since the root would inspect all commands, and
    /// this one's options once more. Nil for help and errors, whose texts need the root.
    private static func namedCommand(of root: any ParsableCommand.Type, words: [String])
        -> (any ParsableCommand)?
    {
        guard let name = words.first, !name.hasPrefix("-"),
            let named = root.configuration.subcommands.first(where: { $0._commandName == name }),
            let command = try? named.parseAsRoot(Array(words.dropFirst()))
        else { return nil }
        return type(of: command)._commandName == "help" ? nil : command
    }

    private static func useSuffixList() throws {
        do throws(TextFileError) {
            try SuffixListFile.enable()
        } catch {
            throw ExitError(ExitError.wrongUse, "\(SuffixListFile.variable): \(error)")
        }
    }

    /// A broad crawl needs thousands of connections, and a backup opens all files of a store at once. The
    /// usual soft limit of 1,024 exists only for programs that use select(2).
    private static func raiseDescriptorLimit() {
        var limit = rlimit()
        let resource = __rlimit_resource_t(RLIMIT_NOFILE.rawValue)
        guard unsafe getrlimit(resource, &limit) == 0 else { return }
        limit.rlim_cur = limit.rlim_max
        // If this fails, the pool is sized for the limit as it is.
        unsafe setrlimit(resource, &limit)
    }

    /// glibc sizes its arenas by the machine's CPUs, whatever the container's memory.
    private static func limitAllocator() {
        guard let (arenas, keptBytes) = ResourcePlan.process.allocator else { return }
        mocra_allocator_limit(Int32(arenas), Int32(keptBytes))
    }

    /// Prints an error on one line, and exits with its code.
    private static func end(_ error: any Error, _ root: any ParsableCommand.Type) -> Never {
        switch error {
        case let ending as ExitError:
            if let message = ending.message { Terminal.printError("mocra: \(message)") }
            exit(ending.code)
        case let code as ArgumentParser.ExitCode:
            exit(code.rawValue)
        default:
            break
        }
        if let word = CommandLine.arguments.dropFirst().first, !word.hasPrefix("-") {
            let names = root.configuration.subcommands.compactMap { $0.configuration.commandName }
            if !names.contains(word), word != "help" {
                let hint = EditDistance.nearest(to: word, among: names).map { "; did you mean \($0)?" } ?? ""
                Terminal.printError("mocra: unknown command \(word.debugDescription)\(hint)")
                exit(ExitError.wrongUse)
            }
        }
        let code = root.exitCode(for: error)
        if code == .success {
            // Help and version output are not errors.
            let (words, message) = (CommandLine.arguments.dropFirst(), root.fullMessage(for: error))
            let isBrief = words.contains("-h") && !words.contains("--help") && message.contains("USAGE: ")
            print(
                isBrief ? BriefHelp.text(of: root, words: words) : BriefHelp.unwrappingExamples(in: message))
            exit(ExitError.done)
        }
        let message = root.message(for: error).replacing("\n", with: " ")
        Terminal.printError("mocra: \(BriefHelp.completingOption(in: message, of: root) ?? message)")
        Terminal.printError("See --help for usage.")
        exit(code == .validationFailure ? ExitError.wrongUse : ExitError.failed)
    }
}

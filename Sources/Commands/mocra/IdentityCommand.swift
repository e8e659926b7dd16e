import ArgumentParser
internal import MocraCrawlCommand
internal import MocraEngine
internal import MocraFastPath

struct IdentityCommand: ParsableCommand {
    static let configuration = CommandConfiguration(
        commandName: "identity",
        abstract: "Create and rotate the key that signs requests (Web Bot Auth).",
        discussion: """
            Each subcommand prints the key directory, which has only public keys. Publish it at \
            \(BotIdentity.directoryPath) of the agent's origin.

            Example: mocra identity new bot.json --agent https://bot.example.org > directory.json
            """,
        subcommands: [New.self, Rotate.self, Directory.self])

    struct New: ParsableCommand {
        static let configuration = CommandConfiguration(
            commandName: "new", abstract: "Create an identity file with a new key.")

        @Argument(help: "The file to create. Keep it secret.")
        var file: String
        @Option(help: ArgumentHelp("The HTTPS origin that will publish the key directory.", valueName: "url"))
        var agent: String

        func run() throws {
            let identity = try reporting {
                let identity = try BotIdentity(agent: agent)
                try IdentityFile(file).create(identity)
                return identity
            }
            try printDirectory(of: identity)
            Terminal.printError("mocra: created \(file); publish the directory at \(place(of: identity))")
        }
    }

    struct Rotate: ParsableCommand {
        static let configuration = CommandConfiguration(
            commandName: "rotate",
            abstract: "Add a key that takes over later, and remove expired keys.",
            discussion: "Running crawls and nodes read the changed file by themselves.")

        @Argument(help: "The identity file.")
        var file: String
        @Option(
            help: ArgumentHelp(
                "How long verifiers have to learn the new key before it signs (default: 2d).",
                valueName: "time"))
        var after: String?
        @Flag(help: "Replace all keys at once, as after a leak.")
        var now = false

        func validate() throws {
            if now, after != nil { throw ValidationError("--now cannot be combined with --after") }
        }

        func run() throws {
            let delayMs = now ? 0 : try TimeSpan.milliseconds(after ?? "2d", flag: "--after")
            let (start, delay) = (seconds(), Int64(delayMs + 999) / 1_000)
            var identity = try reporting { try IdentityFile(file).read() }
            let id = try reporting { try identity.rotate(afterSeconds: delay, at: start) }
            try reporting { try IdentityFile(file).replace(with: identity) }
            try printDirectory(of: identity)
            Terminal.printError("mocra: added the key \(id); publish the directory at \(place(of: identity))")
        }
    }

    struct Directory: ParsableCommand {
        static let configuration = CommandConfiguration(
            commandName: "directory", abstract: "Print an identity's key directory.")

        @Argument(help: "The identity file.")
        var file: String
        @Flag(
            help: """
                Print the signed response headers for a static web server instead. They match the directory \
                as it is now, and expire in seven days.
                """)
        var headers = false

        func run() throws {
            let identity = try reporting { try IdentityFile(file).read() }
            guard headers else { return try printDirectory(of: identity) }
            let type = HeaderField("Content-Type", BotIdentity.directoryType)
            let fields = [type] + identity.directoryHeaders(at: seconds(), ending: "\n")
            try StandardOutput.write(Array(fields.map { "\($0.name): \($0.value)\n" }.joined().utf8))
        }
    }

    private static func seconds() -> Int64 { WallClockInstant.now().milliseconds / 1_000 }

    private static func place(of identity: BotIdentity) -> String {
        identity.agent.origin + BotIdentity.directoryPath
    }

    private static func printDirectory(of identity: BotIdentity) throws {
        try StandardOutput.write(identity.directory(at: seconds()) + [UInt8(ascii: "\n")])
    }

    private static func reporting<Value>(_ body: () throws -> Value) throws -> Value {
        do {
            return try body()
        } catch let error as IdentityError {
            throw ExitError(ExitError.wrongUse, error.description)
        }
    }
}

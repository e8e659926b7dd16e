import ArgumentParser
internal import FoundationEssentials
internal import Glibc
internal import MocraFastPath

/// A subcommand that measures something, and can save it as a `SavedResult`.
protocol Benchmark: AsyncParsableCommand {
    var saving: SaveOptions { get }
    /// The mocra binary under test, if the benchmark starts one.
    var measuredProgram: String? { get }
    /// Whether the saved form is also the command's output.
    var printsResult: Bool { get }

    /// Runs the benchmark and prints its figures.
    func measure() async throws -> Measurements
}

extension Benchmark {
    var measuredProgram: String? { nil }
    var printsResult: Bool { false }

    func run() async throws {
        try saving.checkDestination()
        let conditions = saving.save != nil || printsResult ? try await self.conditions() : nil
        let measured = try await measure()
        if var result = conditions {
            result.series = measured.series.filter { !$0.measures.isEmpty }
            result.versions["pages"] = measured.pagesVersion.map { "\($0)" }
            result.notes = measured.notes
            result.failures = measured.failures
            // The kernel's work for a crawl can look like other programs, so also require a busy start.
            result.disturbed = measured.wasCrowded && result.wasBusy
            if printsResult { print(try result.jsonLine()) }
            if let path = saving.save { try TemporaryFolder.write(result.jsonLine() + "\n", to: path) }
        }
        fflush(nil)
        for caveat in conditions?.caveats ?? [] { Display.status("mocra-bench: warning: \(caveat)") }
        guard let first = measured.failures.first else { return }
        let count = measured.failures.count
        throw BenchFailure(count == 1 ? first : "\(count) checks failed; the first: \(first)")
    }

    /// A result without figures, which describes the start of the run.
    private func conditions() async throws -> SavedResult {
        var versions = ["mocra-bench": Release.version, "build": SaveOptions.build]
        if let measuredProgram {
            let output = try ChildProcess.check([measuredProgram, "--version"])
            versions["mocra"] = output.prefix { !$0.isNewline }.replacing("mocra ", with: "").description
        }
        let busy = try await CoreSet.allowed().busyShare()
        let benchmark = Self.configuration.commandName ?? ""
        let name = saving.save?.split(separator: "/").last.map(String.init) ?? benchmark
        return SavedResult(
            benchmark: benchmark,
            label: saving.label ?? (name.hasSuffix(".json") ? String(name.dropLast(5)) : name),
            started: Date().formatted(.iso8601), machine: .current, busyBefore: busy,
            versions: versions, parameters: Parameters.of(self))
    }
}

struct SaveOptions: ParsableArguments {
    #if DEBUG
    static let build: String = "debug"
    #else
    static let build: String = "release"
    #endif

    @Option(help: ArgumentHelp("Save the result in this file, for compare and report.", valueName: "file"))
    var save: String?
    @Option(help: ArgumentHelp("Name of the saved result (default: the file's name).", valueName: "text"))
    var label: String?

    func validate() throws {
        guard save != nil || label == nil else { throw ValidationError("--label requires --save.") }
    }

    /// Checks `--save` before measuring, which takes minutes. An earlier result may be overwritten, but no
    /// other non-empty file, such as a list of URLs.
    func checkDestination() throws {
        guard let save else { return }
        try Self.requireWritable(save, flag: "--save")
        guard TemporaryFolder.size(of: save) == 0 || SavedResult.isResult(save) else {
            throw BenchFailure(
                "--save \(save): the file exists and is not a result; choose another name", isWrongUse: true)
        }
    }

    static func requireWritable(_ path: String, flag: String) throws {
        var isDirectory = false
        let exists = FileManager.default.fileExists(atPath: path, isDirectory: &isDirectory)
        guard !isDirectory, !path.isEmpty else {
            throw BenchFailure("\(flag) \(path): expected a file name, not a directory", isWrongUse: true)
        }
        let parent = path.lastIndex(of: "/").map { String(path[...$0]) } ?? "."
        guard unsafe access(exists ? path : parent, W_OK) == 0 else {
            throw BenchFailure("\(flag) \(path): \(ChildProcess.errorText(errno))", isWrongUse: true)
        }
    }
}

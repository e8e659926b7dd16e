// Argument parsing, signal handling and shutdown.
import Dispatch
import Foundation
import MocraFastPath

@main
struct Main {
    static func main() async {
        do {
            let options = try Options(CommandLine.arguments.dropFirst())
            exit(try await run(options) ? 0 : 1)
        } catch let error as Options.Wrong {
            complain("\(error.message)\n\(Options.usage)")
            exit(2)
        } catch {
            complain("\(error)")
            exit(1)
        }
    }

    /// Returns whether every URL was attempted.
    static func run(_ options: Options) async throws -> Bool {
        var configuration = FetchConfiguration()
        configuration.userAgent = "embed-fast-path/1.0"
        if options.allowsPrivate { configuration.addressPolicy = .any }
        let file = try ResultFile(path: options.output)
        let fetcher = try Fetcher(configuration)
        let collector = Collector(fetcher: fetcher, perSecond: options.perSecond)

        // Install the signal handlers before the first fetch, so that a signal always stops the service
        // cleanly and preserves the results so far.
        let (gate, opening) = AsyncStream.makeStream(of: Void.self)
        let work = Task {
            for await _ in gate {}
            return await collector.collect(options.urls) { try await file.append($0) }
        }
        let signals = [SIGINT, SIGTERM].map { number in
            signal(number, SIG_IGN)
            let source = DispatchSource.makeSignalSource(signal: number)
            source.setEventHandler { work.cancel() }
            source.resume()
            return source
        }
        opening.finish()
        let summary = await work.value
        for source in signals { source.cancel() }

        // Shut down the fetcher first, so that nothing writes to the closed file.
        await fetcher.shutdown()
        if let failure = summary.writeFailure { throw failure }
        try await file.close()
        print("\(summary.answers) responses, \(summary.failures) failures, \(summary.left) not requested")
        return summary.left == 0
    }

    private static func complain(_ text: String) {
        FileHandle.standardError.write(Data("embed-fast-path: \(text)\n".utf8))
    }
}

/// Command-line options.
struct Options {
    struct Wrong: Error {
        var message: String
    }

    static let usage =
        "usage: embed-fast-path --output FILE [--from FILE] [--rate PER_SECOND] [--allow-private] [URL …]"

    var urls: [String] = []
    var output = ""
    /// Requests per second to each host.
    var perSecond = 5.0
    var allowsPrivate = false

    init(_ arguments: some Sequence<String>) throws {
        var rest = Array(arguments)[...]
        func value(of option: String) throws -> String {
            guard let value = rest.popFirst() else { throw Wrong(message: "\(option) needs a value") }
            return value
        }
        while let argument = rest.popFirst() {
            switch argument {
            case "--output": output = try value(of: argument)
            case "--from":
                let path = try value(of: argument)
                let lines = try String(contentsOfFile: path, encoding: .utf8).split(
                    whereSeparator: \.isNewline)
                urls += lines.map { $0.trimmingCharacters(in: .whitespaces) }.filter { !$0.isEmpty }
            case "--rate":
                let text = try value(of: argument)
                guard let rate = Double(text), rate > 0, rate.isFinite else {
                    throw Wrong(message: "--rate is a number above 0, not \(text)")
                }
                perSecond = rate
            case "--allow-private": allowsPrivate = true
            case _ where argument.hasPrefix("-"): throw Wrong(message: "\(argument) is not known")
            default: urls.append(argument)
            }
        }
        if output.isEmpty { throw Wrong(message: "--output is missing") }
        if urls.isEmpty { throw Wrong(message: "there is no URL") }
    }
}

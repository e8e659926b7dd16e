// The log of a node: lines for people or programs in its outputs, and the last ones for who asks the API.
// Must not know what they say.

import Foundation
import Glibc
public import Logging
public import MocraEngine
import Synchronization

/// Where a node's log goes.
///
/// Isolation: any thread.
public final class NodeLog: Sendable {
    /// A line that is kept for a while.
    struct Line: Codable, Sendable, Equatable {
        /// Counts up from 1.
        var number: Int
        var time: String
        var level: String
        var message: String
        /// Set where the line tells what became of a run.
        var module: String?
        var run: String?
    }

    private struct State {
        var lines: [Line] = []
        var count = 0
        var listeners: [Int: AsyncStream<Line>.Continuation] = [:]
        var listenersMade = 0
    }

    /// Lines that are kept.
    private static let linesMax = 1_000

    private let configuration: Mutex<LoggerConfiguration>
    private let write: @Sendable ([UInt8]) -> Void
    private let state = Mutex(State())
    /// Files that did not take their last line. Its lock keeps lines and rotations apart.
    private let failing = Mutex<Set<String>>([])

    /// A log whose console is standard error.
    public convenience init(_ configuration: LoggerConfiguration) {
        self.init(configuration) { line in
            // Where nobody reads it, it is lost; the node goes on.
            _ = unsafe Glibc.write(STDERR_FILENO, line, line.count)
        }
    }

    /// A log whose console is `write`, which gets each line whole.
    public init(_ configuration: LoggerConfiguration, write: @escaping @Sendable ([UInt8]) -> Void) {
        self.configuration = Mutex(configuration)
        self.write = write
    }

    /// A logger that writes to this log.
    public var logger: Logger { Logger(label: "mocra") { _ in NodeLogHandler(log: self) } }

    /// From now on it has at least these, in this form.
    func take(_ configuration: LoggerConfiguration) { self.configuration.withLock { $0 = configuration } }

    fileprivate var level: Logger.Level {
        configuration.withLock { $0.includesTrace ? .trace : $0.level.loggerLevel }
    }

    /// The last lines, the oldest first.
    func last(_ count: Int) -> [Line] { state.withLock { Array($0.lines.suffix(count)) } }

    /// Lines from now on. Who is slow misses some.
    func listen(buffering limit: Int) -> AsyncStream<Line> {
        let (stream, continuation) = AsyncStream.makeStream(
            of: Line.self, bufferingPolicy: .bufferingNewest(limit))
        let number = state.withLock { state in
            state.listenersMade += 1
            state.listeners[state.listenersMade] = continuation
            return state.listenersMade
        }
        continuation.onTermination = { [weak self] _ in
            self?.state.withLock { _ = $0.listeners.removeValue(forKey: number) }
        }
        return stream
    }

    fileprivate func add(_ event: LogEvent, _ metadata: Logger.Metadata) {
        let time = WallClockInstant.now().description
        var message = "\(event.message)"
        let fields = metadata.merging(event.metadata ?? [:]) { $1 }.sorted { $0.key < $1.key }
        let style = configuration.withLock { $0 }
        if style.format == .text, style.layout != .pretty {
            // What a person reads there already is not said twice.
            for (name, value) in fields where unsafe strstr(message, "\(value)") == nil {
                message += " \(name)=\(value)"
            }
        }
        // What comes from outside must not begin a line of its own.
        let printable = HumanText.printable(message, charactersMax: 4_000)
        emit(line(time, event.level, printable, fields, style))
        let (line, listeners) = state.withLock { state in
            state.count += 1
            let line = Line(
                number: state.count, time: time, level: event.level.rawValue, message: printable,
                module: metadata["module"].map { "\($0)" }, run: metadata["run"].map { "\($0)" })
            state.lines.append(line)
            if state.lines.count > Self.linesMax * 2 { state.lines.removeFirst(Self.linesMax) }
            return (line, Array(state.listeners.values))
        }
        for listener in listeners { listener.yield(line) }
    }

    /// Errors: `configuration`, where a file of the outputs cannot be written.
    static func check(_ configuration: LoggerConfiguration) throws(NodeError) {
        for case .file(let path, _, let keep) in configuration.outputs {
            if let reason = LogFile(path: path, rotation: .never, keep: keep).fault {
                throw .configuration(
                    "logger.outputs: \(path) cannot be written: \(reason); check its folder and permissions")
            }
        }
    }

    /// A line that a file does not take goes to the console, so that none is lost.
    private func emit(_ bytes: [UInt8]) {
        let configuration = configuration.withLock { $0 }
        var isForConsole = configuration.outputs.contains(.console)
        for case .file(let path, let rotation, let keep) in configuration.outputs {
            failing.withLock { failing in
                let now = WallClockInstant.now()
                guard let reason = LogFile(path: path, rotation: rotation, keep: keep).append(bytes, at: now)
                else {
                    failing.remove(path)
                    return
                }
                isForConsole = true
                guard failing.insert(path).inserted else { return }
                let message = "the log \(path) cannot be written: \(reason)"
                write(line(now.description, .error, message, [], configuration))
            }
        }
        if isForConsole { write(bytes) }
    }

    private func line(
        _ time: String, _ level: Logger.Level, _ message: String, _ fields: [(String, Logger.MetadataValue)],
        _ style: LoggerConfiguration
    ) -> [UInt8] {
        switch style.layout {
        case .pretty:
            let label = level.rawValue.uppercased().padding(toLength: 7, withPad: " ", startingAt: 0)
            let details = fields.map {
                "    " + HumanText.printable("\($0): \($1)", charactersMax: 4_000) + "\n"
            }
            return Array("\(time) \(label) \(message)\n\(details.joined())".utf8)
        case .compact:
            let clock = time.dropFirst("2026-01-31T".count).prefix("07:05:09".count)
            return Array("\(clock) \(level.rawValue.prefix(1).uppercased()) \(message)\n".utf8)
        case nil where style.format == .text: return Array("\(time) \(level.rawValue) \(message)\n".utf8)
        case nil: break
        }
        var writer = JSONWriter()
        writer.beginObject()
        writer.field("time", time)
        writer.field("level", level.rawValue)
        writer.field("message", message)
        for (name, value) in fields { writer.field(name, "\(value)") }
        writer.endObject()
        return writer.bytes + [UInt8(ascii: "\n")]
    }
}

private struct NodeLogHandler: LogHandler {
    let log: NodeLog
    var metadata: Logger.Metadata = [:]
    /// Of a copy that somebody has made quieter; else the log's own counts, which may change.
    private var ownLevel: Logger.Level?

    init(log: NodeLog) { self.log = log }

    var logLevel: Logger.Level {
        get { ownLevel ?? log.level }
        set { ownLevel = newValue }
    }

    subscript(metadataKey key: String) -> Logger.MetadataValue? {
        get { metadata[key] }
        set { metadata[key] = newValue }
    }

    func log(event: LogEvent) { log.add(event, metadata) }
}

extension LogLevel {
    fileprivate var loggerLevel: Logger.Level {
        switch self {
        case .debug: .debug
        case .info: .info
        case .warning: .warning
        case .error: .error
        }
    }
}

import Foundation
import Glibc
public import Logging
public import MocraEngine
import Synchronization

/// A node's log. It writes to the configured outputs, and buffers recent lines for the API.
///
/// Isolation: any thread.
public final class NodeLog: Sendable {
    /// A buffered line.
    struct Line: Codable, Sendable, Equatable {
        /// Counts up from 1.
        var number: Int
        var time: String
        var level: String
        var message: String
        /// Set if the line is about a run.
        var module: String?
        var run: String?
    }

    private struct State {
        var lines: [Line] = []
        var count = 0
        var listeners: [Int: AsyncStream<Line>.Continuation] = [:]
        var listenersMade = 0
    }

    /// The minimum number of recent lines that are buffered.
    private static let linesMax = 1_000

    private let configuration: Mutex<LoggerConfiguration>
    private let write: @Sendable ([UInt8]) -> Void
    private let state = Mutex(State())
    /// The files whose last write failed. Its lock also serializes writes and rotations.
    private let failing = Mutex<Set<String>>([])

    /// A log whose console is standard error.
    public convenience init(_ configuration: LoggerConfiguration) {
        self.init(configuration) { line in
            // A failed write to standard error loses the line, but must not stop the node.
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

    /// Applies a new level, format and outputs.
    func take(_ configuration: LoggerConfiguration) { self.configuration.withLock { $0 = configuration } }

    fileprivate var level: Logger.Level { configuration.withLock { $0.level.loggerLevel } }

    /// The latest lines, oldest first.
    func last(_ count: Int) -> [Line] { state.withLock { Array($0.lines.suffix(count)) } }

    /// A stream of future lines. A slow listener loses the oldest ones.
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
        if style.format == .text || style.format == .compact {
            // Skips the fields whose values the message already contains.
            for (name, value) in fields where unsafe strstr(message, "\(value)") == nil {
                message += " \(name)=\(value)"
            }
        }
        // Escapes control characters, so that untrusted text cannot forge a log line.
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

    /// Errors: `configuration` if an output file is not writable.
    static func check(_ configuration: LoggerConfiguration) throws(NodeError) {
        for case .file(let path, _, let keep) in configuration.outputs {
            if let reason = LogFile(path: path, rotation: .never, keep: keep).fault {
                throw .configuration(
                    "logger.outputs: \(path) cannot be written: \(reason); check its folder and permissions")
            }
        }
    }

    /// Writes a line to all outputs. If a file fails, the line goes to the console so that it is not lost.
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
        switch style.format {
        case .pretty:
            let label = level.rawValue.uppercased().padding(toLength: 7, withPad: " ", startingAt: 0)
            let details = fields.map {
                "    " + HumanText.printable("\($0): \($1)", charactersMax: 4_000) + "\n"
            }
            return Array("\(time) \(label) \(message)\n\(details.joined())".utf8)
        case .compact:
            let clock = time.dropFirst("2026-01-31T".count).prefix("07:05:09".count)
            return Array("\(clock) \(level.rawValue.prefix(1).uppercased()) \(message)\n".utf8)
        case .text: return Array("\(time) \(level.rawValue) \(message)\n".utf8)
        case .json: break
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
    /// Set if this copy of the logger has its own level. Otherwise the log's current level applies.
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
        case .trace: .trace
        case .debug: .debug
        case .info: .info
        case .warning: .warning
        case .error: .error
        }
    }
}

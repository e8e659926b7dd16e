import Logging
import MocraCluster
import MocraEngine

/// An entry of `[[sinks]]`: one that the engine opens itself, or one that publishes to a broker.
enum NodeSink: Sendable {
    case engine(SinkDeclaration)
    case broker(BrokerSinkDeclaration)

    /// All entries, in the order of the file.
    static func merge(_ sinks: [SinkDeclaration], _ brokerSinks: [BrokerSinkDeclaration]) -> [NodeSink] {
        var all = sinks.map(NodeSink.engine)
        for sink in brokerSinks { all.insert(.broker(sink), at: min(sink.index, all.count)) }
        return all
    }

    var type: String {
        switch self {
        case .engine(let sink): sink.kind.rawValue
        case .broker(let sink): sink.kind.rawValue
        }
    }

    var isEnabled: Bool {
        switch self {
        case .engine(let sink): sink.isEnabled
        case .broker(let sink): sink.isEnabled
        }
    }

    /// Why the sink could not take items now, or nil. Creates a broker sink's topic if it is missing.
    func probe(timeoutMs: Int, allowsPrivate: Bool, clients: BrokerClients, log: Logger) async -> String? {
        switch self {
        case .engine(let sink): return await sink.probe(timeoutMs: timeoutMs, allowsPrivate: allowsPrivate)
        case .broker(let sink):
            let attempt = Task { () -> String? in
                do throws(BrokerError) {
                    let broker = try clients.client(for: sink)
                    for warning in try await broker.prepare(TopicSpecification(sink.topic, purpose: .items)) {
                        log.warning("\(warning)")
                    }
                    do throws(BrokerError) {
                        _ = try await broker.offsets(of: sink.topic)
                    } catch .refused {
                        // The user may be allowed to publish and nothing else.
                    }
                    return nil
                } catch {
                    return error.description
                }
            }
            // A cancelled broker call ends at once, with the best explanation that it has.
            let timer = Task {
                try? await Task.sleep(for: .milliseconds(timeoutMs))
                attempt.cancel()
            }
            defer { timer.cancel() }
            return await withTaskCancellationHandler {
                await attempt.value
            } onCancel: {
                attempt.cancel()
            }
        }
    }
}

package import MocraConfiguration

extension ComponentRegistry {
    /// Lets the `kafka` and `nats` types open their sinks.
    ///
    /// - Parameter clients: The clients that all runs share. Without them, each sink opens its own.
    package mutating func linkBrokers(clients: BrokerClients?) {
        for kind in BrokerKind.allCases {
            replace(.broker(kind) { BrokerSinkFactory(declaration: $0, clients: clients) })
        }
    }
}

private struct BrokerSinkFactory: SinkFactory {
    var declaration: BrokerSinkDeclaration
    var clients: BrokerClients?

    func makeSink(for context: SinkContext) throws -> any Sink {
        try BrokerSink(
            declaration, clients: clients, refusedFile: context.refusedFile,
            reports: BrokerSink.Reports(onTrouble: context.reportTrouble, onWarning: context.onWarning))
    }

    /// Also creates the topic if it is missing. A sink with its own client does that when it first sends.
    func checkReadiness(_ check: ReadinessCheck) async -> String? {
        guard let clients else { return nil }
        let attempt = Task { await prepareTopic(clients, onWarning: check.onWarning) }
        // A cancelled broker call ends at once, with the best explanation that it has.
        let timer = Task {
            try? await Task.sleep(for: .milliseconds(check.timeoutMs))
            attempt.cancel()
        }
        defer { timer.cancel() }
        return await withTaskCancellationHandler {
            await attempt.value
        } onCancel: {
            attempt.cancel()
        }
    }

    private func prepareTopic(_ clients: BrokerClients, onWarning: (String) -> Void) async -> String? {
        do throws(BrokerError) {
            let broker = try clients.client(for: declaration)
            try await broker.prepare(TopicSpecification(declaration.topic, purpose: .items))
                .forEach(onWarning)
            do throws(BrokerError) {
                _ = try await broker.offsets(of: declaration.topic)
            } catch .refused {
                // The user may be allowed to publish and nothing else.
            }
            return nil
        } catch {
            return error.description
        }
    }
}

import Foundation
import Logging
import MocraEngine
import Tracing

/// A node's tracer, and the task that exports its spans to a collector.
struct NodeTraces {
    /// Nil if tracing is off.
    let tracer: RunTracer?
    private let sending: Task<Void, Never>?

    /// Exports to the configured collector, or else uses the process's global tracer.
    ///
    /// Errors: `configuration` for an invalid endpoint.
    init(_ setup: NodeSetup, _ log: Logger) throws(NodeError) {
        guard Self.isEnabled != false else {
            (tracer, sending) = (nil, nil)
            return
        }
        let ratio = setup.configuration.telemetry.sampleRatio
        guard let endpoint = setup.configuration.telemetry.otlpEndpoint else {
            let tracer = InstrumentationSystem.tracer
            self.tracer = tracer is NoOpTracer ? nil : RunTracer(tracer: tracer, ratio: ratio)
            sending = nil
            return
        }
        let exporter = try OTLPExporter(setup.configuration, endpoint: endpoint, node: setup.nodeID, log)
        tracer = RunTracer(tracer: OTLPTracer { exporter.add($0) }, ratio: ratio)
        sending = Task { await exporter.run() }
    }

    /// Whether `OTEL_SDK_DISABLED` or `OTEL_ENABLED` turns tracing off or on. Nil if neither does.
    private static var isEnabled: Bool? {
        let environment = ProcessInfo.processInfo.environment
        // The OpenTelemetry specification makes every other value mean false.
        if environment["OTEL_SDK_DISABLED"]?.lowercased() == "true" { return false }
        return environment["OTEL_ENABLED"].flatMap { $0.isEmpty ? nil : $0.lowercased() }
            .map(["true", "1", "yes", "on"].contains)
    }

    /// Refuses what `init` would. Returns warnings.
    static func check(_ telemetry: TelemetryConfiguration) throws(NodeError) -> [String] {
        guard isEnabled != false else { return [] }
        if let endpoint = telemetry.otlpEndpoint {
            _ = try OTLPEndpoint(endpoint)
        } else if isEnabled == true, InstrumentationSystem.tracer is NoOpTracer {
            return ["OTEL_ENABLED is set, but traces have no destination: set telemetry.otlp_endpoint"]
        }
        return []
    }

    /// Flushes the remaining spans, and stops the exporter.
    func finish() async {
        sending?.cancel()
        await sending?.value
    }
}

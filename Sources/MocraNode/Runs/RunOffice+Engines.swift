// What the engine of a run gets beside its modules: middleware and sinks.

import Logging
import MocraCluster
import MocraEngine
import MocraFastPath

extension RunOffice.Setup {
    /// Each is named by its type and its place in `[[sinks]]`: `postgres-1`.
    var usedSinks: [(name: String, sink: NodeSink)] {
        let used = NodeSink.merge(sinks, brokerSinks).enumerated().filter(\.element.isEnabled)
        return used.isEmpty ? [("jsonl", .engine(.standard))] : used.map { ("\($1.type)-\($0)", $1) }
    }

    /// As `RunProgress.sinks` has them: an archive takes pages, and no items.
    var itemSinkNames: [String] { usedSinks.filter { $0.sink.type != "warc" }.map(\.name) }
}

extension RunOffice {
    func use(_ all: [String: any Middleware], in engine: Engine) throws(EngineError) {
        let entries = settings.all(.middlewares)
        for (name, middleware) in all.sorted(by: { $0.key < $1.key }) where entries[name]?.enabled ?? true {
            let entry = entries[name]
            try engine.use(
                entry?.weight.map { PlacedMiddleware(base: middleware, weight: $0) } ?? middleware,
                for: entry?.modules.map { Set($0) })
        }
    }

    func addSinks(of record: RunRecord, to engine: Engine) throws {
        let (configuration, directory) = (engine.configuration, files.directory(of: record.id))
        let place = SinkDeclaration.Place(
            run: record.id, module: record.modules.joined(separator: "+"),
            time: ScheduledRun.text(
                of: WallClockInstant(
                    milliseconds: UUIDv7(record.id).map { Int64(clamping: $0.milliseconds) } ?? 0)),
            directory: directory)
        let fields = setup.modules.filter { record.modules.contains($0.name) }.map(\.itemFields)
        let isBegun = KeptRun.hasBegunOutput(directory)
        for (number, (name, sink)) in setup.usedSinks.enumerated() {
            let (log, pulse) = (log, pulse)
            let onTrouble = { @Sendable (reason: String?) in
                pulse.sink(name, of: record.id, isFailing: reason != nil)
                log.warning("run \(record.id): \(reason ?? "item delivery has resumed")")
            }
            switch sink {
            case .engine(let sink):
                try engine.add(
                    sink.open(
                        for: place, number: number, appending: isBegun, columns: CSVColumns(declared: fields),
                        capacity: configuration.channel.capacity,
                        allowsPrivate: configuration.download.fetch.addressPolicy == .any,
                        onTrouble: onTrouble))
            case .broker(let sink):
                try engine.add(
                    BrokerSink(
                        sink, clients: sinkClients, refusedFile: "\(directory)/refused-\(number).jsonl",
                        reports: BrokerSink.Reports(onTrouble: onTrouble, onWarning: { log.warning("\($0)") })
                    ))
            }
        }
    }
}

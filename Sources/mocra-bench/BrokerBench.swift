internal import MocraBrokers
internal import MocraEngine
internal import MocraFastPath

/// Publishes and then consumes 500-byte envelopes, through mocra's adapter and through the bare client
/// library in turn. Both use the same topic, group and batch size.
struct BrokerBench {
    /// The seconds that one side took for one round.
    struct Times {
        var publish: Double
        /// From the first message to the last, so that joining the group does not count.
        var consume: Double
    }

    static let envelopeBytes = 500
    private static let group = "mocra-bench"

    let kind: BrokerKind
    let address: String
    let messages: Int
    let topic = "mocra-bench-\(UInt32.random(in: 0...UInt32.max))"

    func run(batches: [Int], rounds: Int, peerFolder: String?) async throws -> BrokerResult {
        let peer = try CompiledPeer(kind == .kafka ? .kafka : .nats, in: peerFolder)
        var result = BrokerResult(backend: kind.rawValue, topic: topic, messages: messages)
        var (kafka, nats) = (KafkaConfiguration(), NATSConfiguration())
        (kafka.brokers, nats.url) = ([address], address)
        do {
            let broker = kind == .kafka ? try Brokers.open(kafka) : try Brokers.open(nats)
            _ = try await broker.prepare(TopicSpecification(topic, purpose: .tasks))
            for batch in batches {
                var row = BrokerResult.Row(batch: batch)
                for _ in 0..<rounds {
                    let published = try await publish(to: broker, batch: batch)
                    row.own.append(
                        Times(publish: published, consume: try await consume(from: broker, batch: batch)))
                    row.bare.append(try run(peer.program, batch: batch))
                }
                result.rows.append(row)
            }
            await broker.close()
        } catch let error as BrokerError {
            throw BenchFailure(error.description)
        }
        withExtendedLifetime(peer) {}
        return result
    }

    private func publish(to broker: any Broker, batch: Int) async throws -> Double {
        var envelope = CodecBench.sample
        envelope.payload = .inline([UInt8](repeating: 0, count: 256))
        let padding = 256 + Self.envelopeBytes - envelope.encodedByteCount
        envelope.payload = .inline((0..<padding).map { UInt8(truncatingIfNeeded: $0 &* 31) })
        let start = LoopInstant.now()
        for first in stride(from: 0, to: messages, by: batch) {
            let records = (first..<min(first + batch, messages)).map { _ in
                BrokerRecord(value: envelope.encodedMessagePack())
            }
            if let error = await broker.append(records, to: topic).values.first { throw error }
        }
        return Self.seconds(since: start)
    }

    private func consume(from broker: any Broker, batch: Int) async throws -> Double {
        let options = GroupOptions(group: Self.group, inFlightPerPartitionMax: batch, sessionTimeoutMs: 6_000)
        let consumer = try await broker.join(topic, options: options)
        var start: LoopInstant?
        var count = 0
        while count < messages, let event = await consumer.receive(limit: batch) {
            if case .failure(let error) = event { throw error }
            guard case .messages(let received) = event else { continue }
            start = start ?? .now()
            for message in received {
                guard try Envelope(messagePack: message.record.value.span).kind == .request else {
                    throw BenchFailure("an envelope arrived damaged")
                }
                consumer.acknowledge(message.position)
            }
            count += received.count
        }
        let seconds = Self.seconds(since: start ?? .now())
        await consumer.close()
        return seconds
    }

    private func run(_ program: String, batch: Int) throws -> Times {
        let run = try ChildProcess.run([program, address, topic, Self.group, "\(messages)", "\(batch)"])
        guard run.code == 0, let publish = run.output.number(after: "\"publish_seconds\": "),
            let consume = run.output.number(after: "\"consume_seconds\": ")
        else { throw BenchFailure("the bare client exited with \(run.code): \(run.output)") }
        return Times(publish: publish, consume: consume)
    }

    private static func seconds(since start: LoopInstant) -> Double {
        Double(LoopInstant.now().nanoseconds - start.nanoseconds) / 1e9
    }
}

/// Messages/s of mocra and of the bare client, and their ratio in each round.
struct BrokerResult {
    struct Row {
        var batch: Int
        var own: [BrokerBench.Times] = []
        var bare: [BrokerBench.Times] = []
    }

    let backend: String
    let topic: String
    let messages: Int
    var rows: [Row] = []

    var text: String {
        let lines = rows.flatMap { row in
            figures(row).map { phase, own, bare, ratio in
                "batch \(row.batch), \(phase): \(own.median(0)) messages/s,"
                    + " bare client \(bare.median(0)), ratio \(ratio.text(2))"
            }
        }
        let last =
            "\(backend): \(messages) envelopes of \(BrokerBench.envelopeBytes) bytes per round,"
            + " in the topic \(topic)"
        return (lines + [last]).joined(separator: "\n")
    }

    var series: [Series] {
        func measures(_ rounds: [BrokerBench.Times]) -> [Measure] {
            let count = Double(messages)
            return [
                Measure(
                    "publish_per_second", "Publishing", "messages/s", .higher,
                    rounds.map { count / $0.publish }),
                Measure(
                    "consume_per_second", "Consuming", "messages/s", .higher,
                    rounds.map { count / $0.consume }),
            ]
        }
        return rows.flatMap { row in
            [
                Series("mocra, batch \(row.batch)", measures(row.own)),
                Series("bare client, batch \(row.batch)", measures(row.bare).map(\.unjudged)),
            ]
        }
    }

    var json: String {
        let rows: [String] = rows.flatMap { row -> [String] in
            figures(row).map { phase, own, bare, ratio in
                jsonObject(
                    batch: row.batch, phase: phase.quoted, messages_per_second: own.median(1),
                    bare_messages_per_second: bare.median(1), ratio: ratio.median(3))
            }
        }
        return jsonObject(
            message_bytes: BrokerBench.envelopeBytes, backend: backend.quoted, messages: messages,
            topic: topic.quoted, rows: rows)
    }

    private func figures(_ row: Row) -> [(String, RoundFigures, RoundFigures, RoundFigures)] {
        let phases: [(String, (BrokerBench.Times) -> Double)] = [
            ("publish", { $0.publish }), ("consume", { $0.consume }), ("both", { $0.publish + $0.consume }),
        ]
        return phases.map { phase, seconds in
            let own = row.own.map { Double(messages) / seconds($0) }
            let bare = row.bare.map { Double(messages) / seconds($0) }
            return (
                phase, RoundFigures(own), RoundFigures(bare), RoundFigures(zip(own, bare).map { $0 / $1 })
            )
        }
    }
}

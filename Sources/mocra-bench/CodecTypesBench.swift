internal import MocraEngine
internal import MocraFastPath

/// Times a service's own types, through Codable and through the code that `@MessagePack` generates.
struct CodecTypesBench {
    let turns: Int
    /// The command that runs msgspec_codec.py, if it is wanted.
    let peer: [String]?
    /// Nanoseconds per operation in each round, by rows such as "flat encode, Codable".
    private var nanoseconds: [String: [Double]] = [:]

    init(turns: Int, peer: [String]?) {
        self.turns = turns
        self.peer = peer
    }

    mutating func runRound() throws {
        // Larger values get fewer iterations, so that all rows take a similar time.
        let flat = try measure("flat", CodableSamples.flat, turns: turns / 10)
        let nested = try measure("nested", CodableSamples.nested, turns: turns / 50)
        let floats = try measure("floats", CodableSamples.floats, turns: turns / 50)
        try time(flat, as: MacroSamples.Flat.self, "macro")
        try time(nested, as: MacroSamples.Nested.self, "macro")
        try time(floats, as: MacroSamples.Floats.self, "macro")
        for sample in [flat, nested, floats] { try timePeer(sample) }
    }

    private struct Sample {
        let name: String
        let bytes: [UInt8]
        let turns: Int
    }

    private mutating func measure<Value: Codable>(_ name: String, _ value: Value, turns: Int) throws -> Sample
    {
        let sample = Sample(name: name, bytes: try MessagePackEncoder().encode(value), turns: max(turns, 1))
        try time(sample, as: Value.self, "Codable")
        return sample
    }

    private mutating func time<Value: Codable>(_ sample: Sample, as type: Value.Type, _ route: String) throws
    {
        let encoder = MessagePackEncoder()
        let decoder = MessagePackDecoder()
        var value = try decoder.decode(type, from: sample.bytes)
        var bytes = try encoder.encode(value)
        func row(_ operation: String, _ body: () throws -> Void) rethrows {
            let before = Usage.now()
            for _ in 0..<sample.turns { try body() }
            let used = Usage.now().since(before)
            nanoseconds["\(sample.name) \(operation), \(route)", default: []].append(
                (used.userUs + used.systemUs) * 1000 / Double(sample.turns))
        }
        try row("decode") { value = try decoder.decode(type, from: sample.bytes) }
        try row("encode") { bytes = try encoder.encode(value) }
        guard bytes == sample.bytes else {
            throw BenchFailure("the sample \(sample.name) changed in a round trip")
        }
    }

    private mutating func timePeer(_ sample: Sample) throws {
        guard let peer else { return }
        let digits = sample.bytes.hexadecimal
        let run = try ChildProcess.run(peer + [sample.name, digits, "\(sample.turns)"])
        for operation in ["encode", "decode"] {
            guard run.code == 0, let time = run.output.number(after: "\"\(operation)_ns\": ") else {
                let reason = run.output.split(separator: "\n").last ?? ""
                throw BenchFailure(
                    "msgspec did not run: \(reason); install it for \(peer[0]), or set --python")
            }
            nanoseconds["\(sample.name) \(operation), msgspec", default: []].append(time)
        }
    }

    private var rows: [(key: String, value: [Double])] { nanoseconds.sorted { $0.key < $1.key } }

    var text: String {
        rows.map { TextTable.left($0, 24) + RoundFigures($1).text(0) + " ns" }
            .joined(separator: "\n")
    }

    var json: [String] { rows.map { jsonObject(row: $0.quoted, RoundFigures($1).json("ns", 1)) } }

    var series: [Series] {
        rows.map { name, times in
            Series(
                name,
                [Measure("ns", "Time per operation", "ns", name.hasSuffix("msgspec") ? nil : .lower, times)])
        }
    }
}

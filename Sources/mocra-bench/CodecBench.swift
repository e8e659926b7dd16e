// Times the encoding and decoding of one envelope.
internal import Glibc
internal import MocraEngine
internal import MocraFastPath

/// The operations that are measured.
enum CodecRow: String, CaseIterable {
    case encode, view, owned, route
    case jsonEncode = "json_encode"
    case jsonDecode = "json_decode"

    var title: String {
        switch self {
        case .encode: "encode"
        case .view: "decode, borrowed"
        case .owned: "decode, owned"
        case .route: "peek at the route"
        case .jsonEncode: "JSON encode"
        case .jsonDecode: "JSON decode"
        }
    }

    /// The target time per operation, in nanoseconds.
    var target: Double? {
        switch self {
        case .encode, .view: 90
        case .owned: 350
        case .route: 30
        case .jsonEncode, .jsonDecode: nil
        }
    }

    /// The peer's figure to compare with. The peer has only one decoder.
    var peerName: String? {
        switch self {
        case .encode: "encode_ns"
        case .view, .owned: "decode_ns"
        default: nil
        }
    }
}

struct CodecBench {
    /// The size of the sample in MessagePack, in bytes.
    static let size = 524

    let turns: Int

    /// An envelope of 12 fields, padded to `size`.
    static var sample: Envelope {
        var envelope = Envelope(
            .request, namespace: "production", module: "catalogue", node: "detail",
            id: UUIDv7(high: 0x0198_c2f1_7e4a_7b3c, low: 0x9d21_4f6e_8a0b_1c2d), created: 1_760_000_000_000)
        envelope.account = "account-0042"
        envelope.platform = "example-shop"
        envelope.run = UUIDv7(high: 0x0198_c2f1_0000_7aaa, low: 0x8bcd_ef01_2345_6789)
        envelope.moduleVersion = 3
        envelope.payload = .inline([UInt8](repeating: 0, count: 256))
        let rest = size - envelope.encodedByteCount
        envelope.payload = .inline((0..<(256 + rest)).map { UInt8(truncatingIfNeeded: $0 &* 31) })
        precondition(envelope.encodedByteCount == size, "the sample has the size that it says")
        return envelope
    }

    func run(rounds: Int, peer: CodecPeer?) throws -> CodecResult {
        var result = CodecResult(turns: turns, rounds: rounds)
        let envelope = Self.sample
        let packed = envelope.encodedMessagePack()
        let text = envelope.encodedJSON()
        // Warm up, so that one-time initialization is not timed.
        for row in CodecRow.allCases { _ = try turn(row, envelope, packed, text, 100) }
        for _ in 0..<rounds {
            for row in CodecRow.allCases {
                let before = Usage.now()
                let sum = try turn(row, envelope, packed, text, turns)
                let used = Usage.now().since(before)
                precondition(sum > 0, "a turn gives something")
                result.nanoseconds[row, default: []].append(
                    (used.userUs + used.systemUs) * 1000 / Double(turns))
                result.allocations[row, default: []].append(Double(used.allocations) / Double(turns))
            }
            if let peer { result.peer.append(try peer.run(packed)) }
        }
        return result
    }

    /// Returns a sum that depends on every result, so that the optimizer cannot remove the work.
    private func turn(
        _ row: CodecRow, _ envelope: Envelope, _ packed: [UInt8], _ text: [UInt8], _ turns: Int
    ) throws -> Int {
        var sum = 0
        var buffer = [UInt8](repeating: 0, count: 1024)
        for _ in 0..<turns {
            switch row {
            case .encode: sum += try envelope.encode(into: buffer.mutableSpan)
            case .view:
                let view = try EnvelopeView(packed.span)
                sum += view.payload.count + view.node.count
            case .owned:
                let owned = try Envelope(messagePack: packed.span)
                sum += owned.namespace.utf8.count + owned.module.utf8.count + owned.node.utf8.count
                sum += owned.account.utf8.count + owned.platform.utf8.count
            case .route: sum += try EnvelopeRoute(packed.span).node.count
            case .jsonEncode: sum += envelope.encodedJSON().count
            case .jsonDecode: sum += try Envelope(json: text.span).node.utf8.count
            }
        }
        return sum
    }
}

/// msgpack-c, which writes and reads the same bytes.
struct CodecPeer {
    private let compiled: CompiledPeer
    private let turns: Int

    init(turns: Int, folder: String?) throws {
        self.turns = turns
        compiled = try CompiledPeer(.msgpack, in: folder)
    }

    /// Returns nanoseconds per operation, by the figure's name.
    func run(_ packed: [UInt8]) throws -> [String: Double] {
        let digits = packed.hexadecimal
        let run = try ChildProcess.run([compiled.program, digits, "\(turns)"])
        guard run.code == 0, let encode = run.output.number(after: "\"encode_ns\": "),
            let decode = run.output.number(after: "\"decode_ns\": ")
        else { throw BenchFailure("msgpack-c exited with \(run.code): \(run.output)") }
        return ["encode_ns": encode, "decode_ns": decode]
    }
}

/// The figures of all rounds.
struct CodecResult {
    let turns: Int
    let rounds: Int
    var nanoseconds: [CodecRow: [Double]] = [:]
    var allocations: [CodecRow: [Double]] = [:]
    var peer: [[String: Double]] = []

    init(turns: Int, rounds: Int) {
        self.turns = turns
        self.rounds = rounds
    }

    private func ratio(_ row: CodecRow) -> RoundFigures? {
        guard let name = row.peerName, !peer.isEmpty, let own = nanoseconds[row] else { return nil }
        return RoundFigures(zip(own, peer).map { $0 / ($1[name] ?? .nan) })
    }

    var text: String {
        var lines: [String] = []
        for row in CodecRow.allCases {
            let own = RoundFigures(nanoseconds[row] ?? [])
            var line = TextTable.left(row.title, 20)
            line += "\(own.text(0)) ns"
            if isCounted { line += "; \(RoundFigures(allocations[row] ?? []).median(2)) allocations" }
            if let ratio = ratio(row) { line += "; \(ratio.text(2)) of msgpack-c" }
            lines.append(line)
        }
        if !peer.isEmpty {
            let encode = RoundFigures(peer.compactMap { $0["encode_ns"] })
            let decode = RoundFigures(peer.compactMap { $0["decode_ns"] })
            lines.append(
                "msgpack-c           encode \(encode.text(0)) ns, decode to a tree \(decode.text(0)) ns")
        }
        lines.append(
            "\(CodecBench.size) bytes, 12 fields; \(rounds) rounds of \(turns) iterations;"
                + " median and range")
        return lines.joined(separator: "\n")
    }

    private var isCounted: Bool { AllocationCount.isAvailable }

    var series: [Series] {
        let own = CodecRow.allCases.map { row in
            Series(row.title, [Measure("ns", "Time per operation", "ns", .lower, nanoseconds[row] ?? [])])
        }
        return own
            + ["encode", "decode"].map { name in
                let times = peer.compactMap { $0[name + "_ns"] }
                return Series("msgpack-c \(name)", [Measure("ns", "Time per operation", "ns", nil, times)])
            }
    }

    func json(types: [String]) -> String {
        let rows: [String] = CodecRow.allCases.map { row in
            var fields: [String] = [RoundFigures(nanoseconds[row] ?? []).json("ns", 1)]
            if isCounted { fields.append(RoundFigures(allocations[row] ?? []).json("allocations", 3)) }
            if let target = row.target { fields.append("\"target_ns\":\(round(target, 0))") }
            if let ratio = ratio(row) { fields.append(ratio.json("ratio", 3)) }
            return jsonObject(row: row.rawValue.quoted, fields)
        }
        var peerFields: [String] = []
        for name in ["encode_ns", "decode_ns"] where !peer.isEmpty {
            peerFields.append(RoundFigures(peer.compactMap { $0[name] }).json("msgpack_c_" + name, 1))
        }
        return jsonObject(
            bytes: CodecBench.size, fields: 12, rounds: rounds, turns: turns, rows: rows, types: types,
            peerFields)
    }
}

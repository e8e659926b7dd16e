// `mocra-bench codec`: benchmarks envelope encoding and decoding.
import ArgumentParser
internal import MocraFastPath

struct CodecCommand: Benchmark {
    static let configuration = CommandConfiguration(
        commandName: "codec",
        abstract: "Benchmark envelope encoding and decoding.",
        discussion: """
            The envelope has 12 fields and is 524 bytes in MessagePack. Prints nanoseconds and heap \
            allocations per operation for each encoder and decoder, as the median and range of the rounds. \
            --against msgpack-c alternates with that library on the same bytes.

            It also times three types through Codable and through the @MessagePack macro, with fewer \
            iterations: a flat struct, a nested one and 768 floats. --against msgspec compares those with \
            Python's msgspec.

            Examples:
              mocra-bench codec
              taskset -c 1 mocra-bench codec --against msgpack-c --rounds 9 --json
            """)

    @Option(help: "Iterations per round, for each row.")
    var turns = 200_000
    @Option(help: "Number of rounds; the median is reported.")
    var rounds = 9
    @Option(help: "Codec to compare with: msgpack-c or msgspec. Repeatable.")
    var against: [String] = []
    @Option(help: "Python interpreter that has msgspec.")
    var python = "python3"
    @Option(help: "Directory that contains the peers' sources (default: the installed copy).")
    var peerFolder: String?
    @Flag(help: "Print one JSON object.")
    var json = false
    @OptionGroup var saving: SaveOptions

    func validate() throws {
        for (name, value, range) in [
            ("turns", turns, 1...100_000_000), ("rounds", rounds, 1...1000),
        ] where !range.contains(value) {
            throw ValidationError(
                "--\(name) is \(value); expected \(range.lowerBound) to \(range.upperBound).")
        }
        for against in against where !["msgpack-c", "msgspec"].contains(against) {
            throw ValidationError("--against \"\(against)\" is not a known codec; use msgpack-c or msgspec.")
        }
    }

    func measure() throws -> Measurements {
        let peer = against.contains("msgpack-c") ? try CodecPeer(turns: turns, folder: peerFolder) : nil
        let script = (peerFolder ?? CompiledPeer.defaultSources) + "/msgspec_codec.py"
        var types = CodecTypesBench(
            turns: turns,
            peer: against.contains("msgspec") ? [ChildProcess.find(python) ?? python, script] : nil)
        for _ in 0..<rounds { try types.runRound() }
        let result = try CodecBench(turns: turns).run(rounds: rounds, peer: peer)
        print(json ? result.json(types: types.json) : result.text + "\n\n" + types.text)
        return Measurements(series: result.series + types.series)
    }
}

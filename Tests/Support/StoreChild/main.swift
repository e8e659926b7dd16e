// A child process with a store. Tests kill it, fill its disk, or give it a directory that is in use. It
// asserts nothing itself, and prints one line for each event.

import Glibc
import MocraEngine
import MocraFastPath

let arguments = CommandLine.arguments
guard arguments.count == 3 else {
    fatalError("usage: StoreChild hold|commit|fill|list|crawl|loop|rest DIRECTORY")
}
if ["crawl", "loop", "rest"].contains(arguments[1]) { Supervisor.begin() }
let directory = arguments[2]

/// Prints a line with one unbuffered write.
@Sendable func say(_ what: some CustomStringConvertible) {
    let line = Array("\(what)\n".utf8)
    guard unsafe write(STDOUT_FILENO, line, line.count) == line.count else { exit(1) }
}

/// A number's key: eight big-endian bytes.
@Sendable func key(_ number: Int) -> [UInt8] {
    (0..<8).map { UInt8(truncatingIfNeeded: number >> (56 - 8 * $0)) }
}

@Sendable func number(_ key: RawSpan) -> Int {
    (0..<8).reduce(0) { $0 << 8 | Int(unsafe key.unsafeLoad(fromByteOffset: $1, as: UInt8.self)) }
}

/// Each number has two rows, which must be written atomically.
@Sendable func add(_ number: Int, bytes: Int, to batch: inout StoreBatch) {
    batch.put(.frontier, key(number), [UInt8](repeating: UInt8(truncatingIfNeeded: number), count: bytes))
    batch.put(.seen, key(number), key(number))
}

/// Commits consecutive numbers, with several in flight, and prints each one once it is committed.
func commit(_ store: RocksDBStore) async throws {
    let writer = StoreWriter(store, syncMode: .fsync)
    var first = 0
    try store.scan(.frontier, from: [], below: nil, reversed: true) { row, _ in
        first = number(row) + 1
        return false
    }
    await withTaskGroup { group in
        for lane in 0..<4 {
            group.addTask { [first] in
                for number in stride(from: first + lane, to: .max, by: 4) {
                    do {
                        try await writer.commit { add(number, bytes: 200, to: &$0) }
                        say(number)
                    } catch {
                        say("error: \(error)")
                        return
                    }
                }
            }
        }
    }
}

/// Writes until the disk refuses, then prints the error, and whether a later write gets the same one.
func fill(_ store: RocksDBStore) {
    for number in 0... {
        var batch = StoreBatch()
        add(number, bytes: 64 << 10, to: &batch)
        do {
            try store.write(batch, durably: true)
            say(number)
        } catch {
            say("error: \(error)")
            do {
                var small = StoreBatch()
                small.put(.meta, [1], [2])
                try store.write(small, durably: true)
                say("error: a later write was taken")
            } catch {
                say("again: \(error)")
            }
            return
        }
    }
}

/// A spider that crashes on two of its pages, or loops forever on one.
struct Fatal: Spider {
    static let name = "fatal"
    let loops: Bool
    var start: [Request] { ["http://a.test/0"] }

    func parse(_ page: borrowing Response, into output: inout Output<String>) throws {
        let number = Int(page.url.path.dropFirst()) ?? 0
        if !loops, number == 7 || number == 23 { fatalError("page \(number)") }
        while loops, number == 7 {}
        output.emit("\(number)")
        for next in 1..<40 where number == 0 { output.follow(try Request("http://a.test/\(next)")) }
    }
}

/// Crawls an in-memory site, with persistent state in the directory and the items next to it.
func crawl(_ directory: String, loops: Bool) async throws {
    var configuration = EngineConfiguration()
    configuration.politeness.delayMs = 0
    configuration.politeness.robots = .ignore
    configuration.channel.backend = .rocksdb
    configuration.node.dataDirectory = directory
    configuration.store.diskReserveBytes = 0
    configuration.crawler.moduleTurnMs = 1_000
    let engine = try Engine(configuration: configuration)
    try engine.register(Fatal(loops: loops))
    try engine.add(JSONLinesSink(path: directory + ".jsonl", appending: true))
    let site = FunctionDownloader { _ in OwnedAnswer(status: 200, body: [0x20]) }
    let summary = try await engine.run(downloader: site)
    say("\(summary.outcome) dead \(summary.ledger.dead) poison \(summary.errors[.poison] ?? 0)")
}

/// Prints the stored numbers.
func list(_ store: RocksDBStore) throws {
    try store.scan(.frontier, from: [], below: nil, reversed: false) { row, _ in
        say(number(row))
        return true
    }
}

do {
    switch arguments[1] {
    case "crawl", "loop":
        try await crawl(directory, loops: arguments[1] == "loop")
        exit(0)
    case "rest":
        say(getpid())
        while true { pause() }
    default: break
    }
    if arguments[1] == "list" {
        try list(RocksDBStore.openReadOnly(path: directory))
        exit(0)
    }
    let store = try RocksDBStore(path: directory)
    say("open")
    switch arguments[1] {
    case "hold": _ = getchar()
    case "commit": try await commit(store)
    case "fill": fill(store)
    default: fatalError("\(arguments[1]) is no mode")
    }
    store.close()
} catch {
    say("refused: \(error)")
}

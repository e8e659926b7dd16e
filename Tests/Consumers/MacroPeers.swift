// Built by scripts/check-traits: exchanges messages with msgspec, Redis and Neovim.
// Its arguments are a Python that has msgspec, the path of macro_peer.py and the socket of a Redis server.
import Foundation
import MocraMessagingFoundation

func expect(_ condition: Bool, line: UInt = #line) { precondition(condition, line: line) }

/// A program that reads MessagePack from its standard input, and replies on its standard output.
final class Peer {
    let process = Process()
    private let input = Pipe()
    private let output = Pipe()
    private var stream: MessagePackStreamDecoder

    init(_ command: [String], decoder: MessagePackDecoder = MessagePackDecoder(.interoperable)) throws {
        stream = MessagePackStreamDecoder(decoder)
        process.executableURL = URL(filePath: "/usr/bin/env")
        process.arguments = command
        process.standardInput = input
        process.standardOutput = output
        try process.run()
    }

    func send(_ value: some Encodable, _ encoder: MessagePackEncoder = .init(.interoperable)) throws {
        try input.fileHandleForWriting.write(contentsOf: encoder.encode(value))
    }

    func receive<Value: Decodable>(_ type: Value.Type) throws -> Value {
        while true {
            if let value = try stream.next(type) { return value }
            let bytes = output.fileHandleForReading.availableData
            precondition(!bytes.isEmpty, "\(process.arguments ?? []) ended without a reply")
            stream.append(bytes)
        }
    }

    func close() throws { try input.fileHandleForWriting.close() }
}

let latin: [UInt8] = [0x63, 0x61, 0x66, 0xe9]
var rawEncoder = MessagePackEncoder(.interoperable)
rawEncoder.writesBytesAsStrings = true
var rawDecoder = MessagePackDecoder(.interoperable)
rawDecoder.readsBytesFromStrings = true

// MARK: msgspec

@MessagePack(.snakeCase, .explicitNil) struct Put: Equatable {
    var storedAt: Date
    var author: String?
    var timeout: Int? = 30
}

@MessagePack(tag: "type") enum Command: Equatable {
    case ban(userID: Int)
    case put(Put)
    case stop
}

@MessagePack(tag: "type", .array) enum Compact: Equatable { case move(x: Int, y: Int), halt }

@MessagePack struct Batch: Equatable {
    var commands: [Command]
    var compact: [Compact]
}

let date = Date(timeIntervalSince1970: 1_790_000_000)
let batch = Batch(
    commands: [
        .ban(userID: 7), .put(Put(storedAt: date)), .put(Put(storedAt: date, author: "a", timeout: nil)),
        .stop,
    ], compact: [.move(x: 1, y: 2), .halt])
let python = try Peer(Array(CommandLine.arguments[1...2]))
try python.send(batch)
try python.close()
try expect(python.receive(Batch.self) == batch)

// MARK: Neovim

@MessagePack(.array) struct Request: Equatable {
    let type = 0
    var id: Int
    var method: String
    var arguments: [MessagePackValue]
    enum CodingKeys: CodingKey { case type, id, method, arguments }
}

@MessagePack(.array) struct Response<Result> {
    var type, id: Int
    var error: MessagePackValue?
    var result: Result
}

let neovim = try Peer(["nvim", "--embed", "--headless", "--clean", "-n"], decoder: rawDecoder)
try neovim.send(Request(id: 1, method: "nvim_set_current_line", arguments: [.binary(latin)]), rawEncoder)
try expect(neovim.receive(Response<MessagePackValue>.self).error == nil)
try neovim.send(Request(id: 2, method: "nvim_get_current_line", arguments: []))
try expect(neovim.receive(Response<Data>.self).result == Data(latin))
try neovim.close()

// MARK: Redis

@MessagePack struct Entry: Equatable {
    var digest: [UInt8]
    var hits: Int
}

let script = """
    local entry = cmsgpack.unpack(ARGV[1])
    return cmsgpack.pack({digest = entry.digest .. string.char(255, 0), hits = entry.hits + 1})
    """
let redis = try Peer(
    ["redis-cli", "-s", CommandLine.arguments[3], "--raw", "-x", "EVAL", script, "0"], decoder: rawDecoder)
try redis.send(Entry(digest: latin, hits: 1), rawEncoder)
try redis.close()
try expect(redis.receive(Entry.self) == Entry(digest: latin + [255, 0], hits: 2))

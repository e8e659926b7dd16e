// sources: Messaging/MocraMessaging/MessagePack Messaging/MocraMessaging/Stream
// libFuzzer entry for the stream decoder and generated decoders. The results do not depend on where the input
// is split. A generated decoder agrees with Codable's, and its value survives a round trip.

@MessagePack private struct Node: Equatable {
    var a: Int?
    var b: [Node]?
    var c: [String: [Int16]]?
    var d: Command?
    var e: Plain?
    var f: Union?
    enum CodingKeys: Int, CodingKey { case a, b, c = 3, d, e, f }
}

@MessagePack(tag: "t", .snakeCase, .explicitNil) private indirect enum Union: Equatable {
    case u
    case s(x: Int? = 1, y: [UInt8] = [])
    case n(Node)
    case c([String: Union])
}

@MessagePack(.rustEnum) private indirect enum Command: Equatable {
    case u
    case n(Node)
    case t(String, Bool)
    case s(x: [UInt8] = [1])
}

private struct Plain: Codable, Equatable { var p: [UInt32: Command] }

private struct ThroughCodable: Decodable {
    let node: Node

    init(from decoder: any Decoder) throws { node = try Node(from: decoder) }
}

private struct Outcome: Equatable {
    var nodes: [Node?] = []
    var failure: MessagePackError?

    init(_ pieces: [ArraySlice<UInt8>], _ decoder: MessagePackDecoder) {
        var stream = MessagePackStreamDecoder(decoder, messageBytesMax: 80)
        do {
            for piece in pieces {
                stream.append(piece)
                while true {
                    do {
                        guard let node = try stream.next(Node.self) else { break }
                        nodes.append(node)
                    } catch is DecodingError {
                        nodes.append(nil)
                    }
                }
            }
            try stream.finish()
        } catch {
            failure = (error as! MessagePackError)
        }
    }
}

@_cdecl("LLVMFuzzerTestOneInput")
public func fuzzOne(_ data: UnsafePointer<UInt8>, _ size: Int) -> CInt {
    guard size <= 96 else { return -1 }
    let input = unsafe Array(UnsafeBufferPointer(start: data, count: size))
    var decoder = MessagePackDecoder(limits: MessagePackLimits(depthMax: 16))
    decoder.readsStructsFromArrays = true
    decoder.usesFieldNumbers = size.isMultiple(of: 2)
    decoder.readsBytesFromStrings = size.isMultiple(of: 5)
    let whole = Outcome([input[...]], decoder)
    precondition(Outcome(input.indices.map { input[$0...$0] }, decoder) == whole)
    // Errors are slow, so an input with many is split only into single bytes.
    for cut in input.indices where whole.nodes.count <= 3 {
        precondition(Outcome([input[..<cut], input[cut...]], decoder) == whole)
    }
    guard let node = try? decoder.decode(Node.self, from: input) else { return 0 }
    precondition(size > 80 || whole.nodes == [node])
    if let other = try? decoder.decode(ThroughCodable.self, from: input) { precondition(other.node == node) }
    var encoder = MessagePackEncoder()
    encoder.writesStructsAsArrays = size.isMultiple(of: 3)
    encoder.usesFieldNumbers = decoder.usesFieldNumbers
    precondition(try! decoder.decode(Node.self, from: encoder.encode(node)) == node)
    return 0
}

internal import Foundation
internal import Glibc
internal import MocraCrawlCommand
internal import MocraEngine

/// JSON-RPC on standard input and output, one message per line.
///
/// Source: Model Context Protocol, revision 2025-11-25: Lifecycle, Transports (stdio), Tools, Cancellation.
/// Revision 2025-03-26 also requires batches (JSON-RPC 2.0, section 6).
actor MCPServer {
    private enum Response: Sendable {
        case ready([UInt8])
        /// A tool call, which has no response if it is cancelled.
        case pending(Task<[UInt8]?, Never>)

        func json() async -> [UInt8]? {
            switch self {
            case .ready(let json): json
            case .pending(let task): await task.value
            }
        }
    }

    private static let versions = ["2025-11-25", "2025-06-18", "2025-03-26", "2024-11-05"]
    private static let lineBytesMax = 1 << 20
    private static let callsMax = 64
    private static let batchMessagesMax = 1_000

    private let tools: MCPTools
    /// The tool calls in flight, by the JSON of their ids.
    private var calls: [[UInt8]: Task<[UInt8]?, Never>] = [:]

    init(_ tools: MCPTools) { self.tools = tools }

    /// Returns once the input has ended and each request has its response.
    func serve() async {
        await withDiscardingTaskGroup { group in
            for await line in Self.lines() {
                switch receive(line) {
                case .ready(let json): send(json)
                case .pending(let task):
                    group.addTask { if let json = await task.value { await self.send(json) } }
                case nil: break
                }
            }
        }
    }

    /// A line over the limit is cut, which makes it invalid.
    private static func lines() -> AsyncStream<[UInt8]> {
        let (lines, input) = AsyncStream.makeStream(of: [UInt8].self)
        Thread.detachNewThread {
            var line: [UInt8] = []
            while case let byte = getchar(), byte != EOF {
                if byte == 10 {
                    input.yield(line)
                    line = []
                } else if line.count < lineBytesMax {
                    line.append(UInt8(truncatingIfNeeded: byte))
                }
            }
            input.yield(line)
            input.finish()
        }
        return lines
    }

    private func receive(_ line: [UInt8]) -> Response? {
        guard line.contains(where: { $0 > 32 }) else { return nil }
        guard let message = (try? JSONDocument(String(decoding: line, as: UTF8.self)))?.root else {
            return failure(nil, -32_700, "the line is not valid JSON of at most 1 MiB")
        }
        guard message.kind == .array else { return handle(message) }
        guard (1...Self.batchMessagesMax).contains(message.count) else {
            return failure(nil, -32_600, "a batch must have 1 to \(Self.batchMessagesMax) messages")
        }
        let responses = message.elements.compactMap { handle($0) }
        return .pending(Task { await Self.batch(of: responses) })
    }

    /// Nil if no message of the batch has a response.
    private static func batch(of responses: [Response]) async -> [UInt8]? {
        var array: [UInt8] = []
        for response in responses {
            guard let json = await response.json() else { continue }
            array.append(array.isEmpty ? UInt8(ascii: "[") : UInt8(ascii: ","))
            array += json
        }
        return array.isEmpty ? nil : array + [UInt8(ascii: "]")]
    }

    /// Nil for a notification.
    private func handle(_ message: JSONNode) -> Response? {
        let (id, parameters) = (message["id"], message["params"])
        let hasValidID = id.map { $0.kind == .string || $0.kind == .number } ?? true
        guard let method = message["method"], method.kind == .string, hasValidID else {
            return failure(hasValidID ? id : nil, -32_600, "the message is not a JSON-RPC request")
        }
        guard let id else {
            if method.text == "notifications/cancelled", let id = parameters?["requestId"] {
                calls[id.json]?.cancel()
            }
            return nil
        }
        // From revision 2026-07-28, each request names its revision. A client that can fall back asks for
        // `server/discover` first, and does so when that is unknown.
        if let wanted = parameters?["_meta"]?["io.modelcontextprotocol/protocolVersion"]?.text,
            !Self.versions.contains(wanted), method.text != "server/discover"
        {
            return .ready(refusal(id, ofVersion: wanted))
        }
        switch method.text {
        case "initialize": return .ready(greeting(id, wanted: parameters?["protocolVersion"]?.text))
        case "ping": return .ready(encode(id, "result") { _ in })
        case "tools/list": return .ready(toolList(id))
        case "tools/call": return call(id, parameters)
        default: return failure(id, -32_601, "unknown method \(HumanText.printable(method.text))")
        }
    }

    private func call(_ id: JSONNode, _ parameters: JSONNode?) -> Response {
        let name = parameters?["name"]?.text ?? ""
        guard let tool = MCPTool.all.first(where: { $0.name == name }) else {
            return failure(id, -32_602, "unknown tool \"\(HumanText.printable(name))\"")
        }
        guard calls[id.json] == nil else {
            return failure(id, -32_600, "a request with this id is in flight")
        }
        guard calls.count < Self.callsMax else {
            let text = "\(Self.callsMax) calls are in flight: try again later"
            return .ready(toolResult(id, [text], isError: true))
        }
        let task = Task { () -> [UInt8]? in
            defer { calls[id.json] = nil }
            let json: [UInt8]
            do {
                json = toolResult(id, try await tools.call(tool, parameters?["arguments"]), isError: false)
            } catch {
                json = toolResult(id, [(error as? ExitError)?.message ?? "\(error)"], isError: true)
            }
            return Task.isCancelled ? nil : json
        }
        calls[id.json] = task
        return .pending(task)
    }

    // MARK: Responses

    private func greeting(_ id: JSONNode, wanted: String?) -> [UInt8] {
        encode(id, "result") { writer in
            writer.field("protocolVersion", Self.versions.first { $0 == wanted } ?? Self.versions[0])
            writer.key("capabilities")
            writer.raw(Array(#"{"tools":{}}"#.utf8).span)
            writer.key("serverInfo")
            writer.beginObject()
            writer.field("name", "mocra")
            writer.field("version", Engine.version)
            writer.endObject()
        }
    }

    private func refusal(_ id: JSONNode, ofVersion wanted: String) -> [UInt8] {
        encode(id, "error") { writer in
            writer.field("code", -32_022)
            writer.field(
                "message", "unsupported protocol revision: use \(Self.versions[0]) or an earlier one")
            writer.key("data")
            writer.beginObject()
            writer.field("requested", wanted)
            writer.key("supported")
            writer.beginArray()
            for version in Self.versions { writer.value(version) }
            writer.endArray()
            writer.endObject()
        }
    }

    private func toolList(_ id: JSONNode) -> [UInt8] {
        encode(id, "result") { writer in
            writer.key("tools")
            writer.beginArray()
            for tool in MCPTool.all { writer.value(tool) }
            writer.endArray()
        }
    }

    private func toolResult(_ id: JSONNode, _ texts: [String], isError: Bool) -> [UInt8] {
        encode(id, "result") { writer in
            writer.key("content")
            writer.beginArray()
            for text in texts {
                writer.beginObject()
                writer.field("type", "text")
                writer.field("text", text)
                writer.endObject()
            }
            writer.endArray()
            writer.field("isError", isError)
        }
    }

    private func failure(_ id: JSONNode?, _ code: Int, _ message: String) -> Response {
        .ready(
            encode(id, "error") { writer in
                writer.field("code", code)
                writer.field("message", message)
            })
    }

    private func encode(_ id: JSONNode?, _ member: String, _ write: (inout JSONWriter) -> Void) -> [UInt8] {
        var writer = JSONWriter()
        writer.beginObject()
        writer.field("jsonrpc", "2.0")
        writer.key("id")
        if let id { writer.value(id) } else { writer.null() }
        writer.key(member)
        writer.beginObject()
        write(&writer)
        writer.endObject()
        writer.endObject()
        return writer.bytes
    }

    private func send(_ json: [UInt8]) {
        // A client that has gone also closes the input, which ends the server.
        try? StandardOutput.write(json + [UInt8(ascii: "\n")])
    }
}

internal import Foundation
internal import Glibc
internal import MocraCrawlCommand
internal import MocraEngine

/// JSON-RPC on standard input and output, one message per line.
///
/// Source: Model Context Protocol, revision 2025-11-25: Lifecycle, Transports (stdio), Tools, Cancellation.
actor MCPServer {
    private static let versions = ["2025-11-25", "2025-06-18", "2025-03-26", "2024-11-05"]
    private static let lineBytesMax = 1 << 20
    private static let callsMax = 64

    private let tools: MCPTools
    /// The tool calls in flight, by the JSON of their ids.
    private var calls: [[UInt8]: Task<Void, Never>] = [:]

    init(_ tools: MCPTools) { self.tools = tools }

    /// Returns once the input has ended and each request has its response.
    func serve() async {
        for await line in Self.lines() { receive(line) }
        while let call = calls.values.first { await call.value }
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

    private func receive(_ line: [UInt8]) {
        guard line.contains(where: { $0 > 32 }) else { return }
        guard let message = (try? JSONDocument(String(decoding: line, as: UTF8.self)))?.root else {
            return fail(nil, -32_700, "the line is not valid JSON of at most 1 MiB")
        }
        let (id, parameters) = (message["id"], message["params"])
        let hasValidID = id.map { $0.kind == .string || $0.kind == .number } ?? true
        guard let method = message["method"], method.kind == .string, hasValidID else {
            return fail(hasValidID ? id : nil, -32_600, "the message is not a JSON-RPC request")
        }
        guard let id else {
            if method.text == "notifications/cancelled", let id = parameters?["requestId"] {
                calls[id.json]?.cancel()
            }
            return
        }
        switch method.text {
        case "initialize": greet(id, wanted: parameters?["protocolVersion"]?.text)
        case "ping": send(id, "result") { _ in }
        case "tools/list":
            send(id, "result") { writer in
                writer.key("tools")
                writer.beginArray()
                for tool in MCPTool.all { writer.value(tool) }
                writer.endArray()
            }
        case "tools/call": call(id, parameters)
        default: fail(id, -32_601, "unknown method \(HumanText.printable(method.text))")
        }
    }

    private func greet(_ id: JSONNode, wanted: String?) {
        send(id, "result") { writer in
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

    private func call(_ id: JSONNode, _ parameters: JSONNode?) {
        let name = parameters?["name"]?.text ?? ""
        guard let tool = MCPTool.all.first(where: { $0.name == name }) else {
            return fail(id, -32_602, "unknown tool \"\(HumanText.printable(name))\"")
        }
        guard calls[id.json] == nil else { return fail(id, -32_600, "a request with this id is in flight") }
        guard calls.count < Self.callsMax else {
            return respond(id, ["\(Self.callsMax) calls are in flight: try again later"], isError: true)
        }
        calls[id.json] = Task {
            defer { calls[id.json] = nil }
            do {
                let texts = try await tools.call(tool, parameters?["arguments"])
                if !Task.isCancelled { respond(id, texts, isError: false) }
            } catch {
                if !Task.isCancelled {
                    respond(id, [(error as? Ending)?.message ?? "\(error)"], isError: true)
                }
            }
        }
    }

    private func respond(_ id: JSONNode, _ texts: [String], isError: Bool) {
        send(id, "result") { writer in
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

    private func fail(_ id: JSONNode?, _ code: Int, _ message: String) {
        send(id, "error") { writer in
            writer.field("code", code)
            writer.field("message", message)
        }
    }

    private func send(_ id: JSONNode?, _ member: String, _ write: (inout JSONWriter) -> Void) {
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
        writer.endLine()
        // A client that has gone also closes the input, which ends the server.
        try? StandardOutput.write(writer.bytes)
    }
}

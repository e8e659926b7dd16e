/// One server-sent event.
public struct ServerEvent: Sendable, Equatable {
    /// The `event` field, or `message`.
    public var type: String
    /// The `data` fields, joined by line feeds.
    public var data: String
    /// The last `id` field of the stream so far, or empty.
    public var id: String

    /// Creates an event, for example for a mock.
    public init(type: String = "message", data: String, id: String = "") {
        self.type = type
        self.data = data
        self.id = id
    }
}

/// Parses `text/event-stream` from chunks that may end anywhere.
///
/// Source: HTML Standard, section 9.2.6, "Interpreting an event stream".
struct ServerEventParser {
    private let eventBytesMax: Int
    private var input: ArraySlice<UInt8> = []
    private var line: [UInt8] = []
    private var isFirstLine = true
    private var followsCR = false
    private var type: [UInt8] = []
    private var data: [UInt8] = []
    private var pendingID: String
    /// The ID of the last complete event.
    private(set) var lastID: String
    /// The wait before reconnecting that the server has asked for.
    private(set) var retryMs: Int?

    init(eventBytesMax: Int, lastID: String) {
        self.eventBytesMax = eventBytesMax
        self.lastID = lastID
        pendingID = lastID
    }

    /// Call it only after `next` has returned nil.
    mutating func add(_ chunk: [UInt8]) { input = chunk[...] }

    /// The next event, or nil if it needs more input.
    mutating func next() throws(FetchError) -> ServerEvent? {
        while let first = input.first {
            if exchange(&followsCR, with: false), first == 0x0A {
                input.removeFirst()
                continue
            }
            let end = input.firstIndex { $0 == 0x0A || $0 == 0x0D } ?? input.endIndex
            guard line.count + data.count + (end - input.startIndex) <= eventBytesMax else {
                throw .final(
                    .tooLarge, "TOO_LARGE", "an event is larger than the limit of \(eventBytesMax) bytes")
            }
            line += input[..<end]
            input = input[end...]
            guard let terminator = input.popFirst() else { return nil }
            followsCR = terminator == 0x0D
            if let event = endLine() { return event }
        }
        return nil
    }

    private mutating func endLine() -> ServerEvent? {
        defer { line.removeAll(keepingCapacity: true) }
        if exchange(&isFirstLine, with: false), line.starts(with: [0xEF, 0xBB, 0xBF]) { line.removeFirst(3) }
        guard !line.isEmpty else { return endEvent() }
        let colon = line.firstIndex(of: UInt8(ascii: ":")) ?? line.endIndex
        var value = line[colon...].dropFirst()
        if value.first == 0x20 { value.removeFirst() }
        switch String(decoding: line[..<colon], as: UTF8.self) {
        case "event": type = Array(value)
        case "data": data += value + [0x0A]
        case "id" where !value.contains(0): pendingID = String(decoding: value, as: UTF8.self)
        case "retry" where !value.isEmpty && value.allSatisfy({ 48...57 ~= $0 }):
            retryMs = Int(String(decoding: value, as: UTF8.self)) ?? .max
        default: break
        }
        return nil
    }

    private mutating func endEvent() -> ServerEvent? {
        defer { (type, data) = ([], []) }
        lastID = pendingID
        guard !data.isEmpty else { return nil }
        return ServerEvent(
            type: type.isEmpty ? "message" : String(decoding: type, as: UTF8.self),
            data: String(decoding: data.dropLast(), as: UTF8.self), id: lastID)
    }
}

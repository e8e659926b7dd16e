import MocraFastPath

/// What one shard of a run tells another, decoded for the receiver.
///
/// ```
/// 1 (1 byte) | a `TransferRow`
/// 2 (1 byte) | the module's first step | origins, each as text
/// 3 (1 byte) | a `TransferRow` of links from the shard of their idempotency keys
/// 4 (1 byte) | a feature's note
/// 5 (1 byte) | votes, each as its host and voter (8 bytes)
/// ```
enum ShardMessage: Sendable {
    case work(links: [FrontierStore.Found], steps: StepInputs, parentLog: UInt64, areKeysChecked: Bool)
    /// Origins of seed URLs, which receive a module's credentials.
    case origins([String], module: Int)
    case waiting(WaitingLinks)
    case note([UInt8])
    case votes([Vote])

    /// A parent log row of at least this value is in another shard. Bits 48 and up hold that shard plus 1.
    static let remoteLogMin: UInt64 = 1 << 48

    static func value(transfer: [UInt8], areKeysChecked: Bool) -> [UInt8] {
        [areKeysChecked ? 3 : 1] + transfer
    }

    static func value(note: [UInt8]) -> [UInt8] { [4] + note }

    static func value(votes: ArraySlice<Vote>) -> [UInt8] {
        var writer = RowWriter()
        writer.byte(5)
        for vote in votes {
            writer.text(vote.host)
            writer.sortable(vote.voter)
        }
        return writer.bytes
    }

    static func value(origins: [String], firstStep: Int) -> [UInt8] {
        var writer = RowWriter()
        writer.byte(2)
        writer.number(firstStep)
        for origin in origins { writer.text(origin) }
        return writer.bytes
    }

    /// Uses only the constants of `frontier`, so any thread may call it.
    init(_ value: [UInt8], for frontier: FrontierStore) throws(RowError) {
        var reader = unsafe RowReader(value.span.bytes)
        switch try reader.byte() {
        case 1, 3:
            let bytes = try reader.part(value.count - 1)
            if let row = try WaitingLinks(bytes) {
                self = .waiting(row)
                return
            }
            let transfer = try TransferRow(bytes)
            let links = try transfer.links.map { row, refusal throws(RowError) in
                (try frontier.modules.link(row), refusal)
            }
            self = .work(
                links: links, steps: transfer.steps, parentLog: transfer.parentLog,
                areKeysChecked: value[0] == 3)
        case 2:
            let module = try frontier.modules.position(try reader.count()).module
            var origins: [String] = []
            while !reader.isAtEnd { origins.append(try reader.text()) }
            self = .origins(origins, module: module)
        case 4: self = .note(Array(value.dropFirst()))
        case 5:
            var votes: [Vote] = []
            while !reader.isAtEnd {
                votes.append(Vote(host: try reader.text(), voter: try reader.sortable64()))
            }
            self = .votes(votes)
        default: throw RowError(reason: "an unknown kind of message", offset: 0)
        }
    }
}

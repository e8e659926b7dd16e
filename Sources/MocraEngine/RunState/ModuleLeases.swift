// The marks of a lane: which of its pages and inputs a module has right now.
// Must not know what a mark's survival leads to: RunOpening counts deaths.

/// Work that a module can take a process down with.
enum LeaseMark: Sendable, Hashable {
    /// A queued page, by its row of table `frontier`.
    case request(FrontierKey)
    /// An input of a node, by its row of table `tasks`.
    case task(UInt64)

    /// ```
    /// kind (1 byte: 1 page, 2 input) | key (24 bytes, or 8) | noughts to 32
    /// ```
    var bytes: [UInt8] {
        var writer = RowWriter(capacity: LeaseBoard.markBytes)
        switch self {
        case .request(let key):
            writer.byte(1)
            writer.sortable(key.host)
            writer.sortable(key.order)
            writer.sortable(key.depth)
            writer.sortable(key.sequence)
        case .task(let sequence):
            writer.byte(2)
            writer.sortable(sequence)
        }
        while writer.bytes.count < LeaseBoard.markBytes { writer.byte(0) }
        return writer.bytes
    }

    init?(_ bytes: [UInt8]) {
        guard bytes.count == LeaseBoard.markBytes else { return nil }
        let rest = unsafe bytes.span.bytes.extracting(droppingFirst: 1)
        do throws(RowError) {
            switch bytes[0] {
            case 1: self = .request(try FrontierKey(rest.extracting(first: FrontierKey.byteCount)))
            case 2:
                var reader = RowReader(rest)
                self = .task(try reader.sortable64())
            default: return nil
            }
        } catch {
            return nil
        }
    }
}

/// The slots of one lane.
struct ModuleLeases: Sendable {
    private let board: LeaseBoard
    private var free: [Int] = []

    init(_ board: LeaseBoard) { self.board = board }

    /// Marks work before a module gets it; nil when no slot is free, and its death would not be noticed.
    mutating func take(_ mark: LeaseMark) -> Int? {
        guard let slot = free.popLast() ?? board.newSlot() else { return nil }
        board.set(slot, mark.bytes)
        return slot
    }

    /// The module is done with it.
    mutating func give(back slot: Int) {
        board.clear(slot)
        free.append(slot)
    }
}

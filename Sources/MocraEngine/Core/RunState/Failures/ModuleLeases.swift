/// Identifies a page or input that is in module code, so that a crash can be blamed on it.
enum LeaseMark: Sendable, Hashable {
    /// A queued page, by its key in the table `frontier`.
    case request(FrontierKey)
    /// A step's input, by its key in the table `tasks`.
    case task(UInt64)

    /// ```
    /// kind (1 byte: 1 page, 2 input) | key (24 bytes, or 8) | zero padding to 32 bytes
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

/// One lane's slots on the `LeaseBoard`.
struct ModuleLeases: Sendable {
    private let board: LeaseBoard
    private var free: [Int] = []

    init(_ board: LeaseBoard) { self.board = board }

    /// Marks work before module code gets it. Returns nil if no slot is free; a crash then goes uncounted.
    mutating func take(_ mark: LeaseMark) -> Int? {
        guard let slot = free.popLast() ?? board.newSlot() else { return nil }
        board.set(slot, mark.bytes)
        return slot
    }

    /// Clears a mark after the module code has returned.
    mutating func give(back slot: Int) {
        board.clear(slot)
        free.append(slot)
    }
}

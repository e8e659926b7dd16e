// Which work is in a module's hands, written where the end of the process does not wipe it out.
// Must not know what the work is: a mark is 32 bytes of its owner's.

import Glibc
import Synchronization

/// A mapped file of slots: marking and clearing cost some stores, and the kernel keeps them when the process
/// is killed. A machine that loses power forgets marks, which then count for nothing.
///
/// ```
/// byte  0          8          64                     128
///       | epoch    | alive    | slot 0               | slot 1 …
/// alive: when the process was seen last, in ms since 1970
/// slot: | mark, 32 bytes | check, 8 bytes: a hash of the mark, never 0; 0: free | (free) |
/// ```
/// Isolation: a slot belongs to whoever took it; the file grows a page at a time as slots are taken.
///
/// Guard of `@unchecked Sendable`: the mapping stays as long as the object; nobody touches another's slot.
@safe package final class LeaseBoard: @unchecked Sendable {
    package static let markBytes = 32
    private static let slotBytes = 64
    private static let headerBytes = 64
    private static let pageBytes = 4_096

    /// What a process left on its board.
    package struct Remains: Sendable, Equatable {
        /// Names that process; 0: there was none.
        package var epoch: UInt64 = 0
        /// When it was alive; it may have been for a while longer. Nil: nobody knows.
        package var aliveAt: WallClockInstant?
        package var marks: [[UInt8]] = []
    }

    let slotCount: Int
    private let path: String
    private let memory: UnsafeMutableRawPointer
    private let usage = Mutex((slots: 0, fileBytes: LeaseBoard.pageBytes))

    /// Maps the file anew, empty.
    ///
    /// - Parameter epoch: names this process; not 0, and not the one before's.
    package init(path: String, slots: Int, epoch: UInt64) throws(StoreError) {
        slotCount = slots
        self.path = path
        let count = Self.headerBytes + slots * Self.slotBytes
        let descriptor = unsafe open(path, O_RDWR | O_CREAT | O_TRUNC | O_CLOEXEC, 0o600)
        guard descriptor >= 0 else { throw Self.error(path) }
        defer { Glibc.close(descriptor) }
        guard Self.addPage(to: descriptor, at: 0) else { throw Self.error(path) }
        let mapped = unsafe mmap(nil, count, PROT_READ | PROT_WRITE, MAP_SHARED, descriptor, 0)
        guard let mapped = unsafe mapped, unsafe mapped != MAP_FAILED else { throw Self.error(path) }
        unsafe memory = mapped
        unsafe memory.storeBytes(of: epoch, as: UInt64.self)
    }

    deinit {
        unsafe munmap(memory, Self.headerBytes + slotCount * Self.slotBytes)
    }

    /// What the process before left. A board that is missing, or cut short, has nothing more to say.
    package static func remains(_ path: String) throws(StoreError) -> Remains {
        let descriptor = unsafe open(path, O_RDONLY | O_CLOEXEC)
        guard descriptor >= 0 else {
            if errno == ENOENT { return Remains() }
            throw error(path)
        }
        defer { Glibc.close(descriptor) }
        var bytes: [UInt8] = []
        var buffer = [UInt8](repeating: 0, count: 1 << 16)
        while true {
            let count = unsafe Glibc.read(descriptor, &buffer, buffer.count)
            if count < 0, errno == EINTR { continue }
            guard count >= 0 else { throw error(path) }
            if count == 0 { break }
            bytes += buffer[..<count]
        }
        guard bytes.count >= headerBytes else { return Remains() }
        var remains = Remains(epoch: number(bytes[..<8]))
        let alive = number(bytes[8..<16])
        if alive > 0 { remains.aliveAt = WallClockInstant(milliseconds: Int64(clamping: alive)) }
        for start in stride(from: headerBytes, through: bytes.count - slotBytes, by: slotBytes) {
            let mark = Array(bytes[start..<start + markBytes])
            let stored = number(bytes[start + markBytes..<start + markBytes + 8])
            // One that was torn fits no hash.
            if stored != 0, stored == check(mark) { remains.marks.append(mark) }
        }
        return remains
    }

    /// A slot that nobody has had yet; nil if the board is full or its file cannot grow.
    package func newSlot() -> Int? {
        usage.withLock { usage in
            guard usage.slots < slotCount else { return nil }
            if Self.headerBytes + (usage.slots + 1) * Self.slotBytes > usage.fileBytes {
                let descriptor = unsafe open(path, O_WRONLY | O_CLOEXEC)
                guard descriptor >= 0 else { return nil }
                defer { Glibc.close(descriptor) }
                guard Self.addPage(to: descriptor, at: usage.fileBytes) else { return nil }
                usage.fileBytes += Self.pageBytes
            }
            usage.slots += 1
            return usage.slots - 1
        }
    }

    /// Writes zeros, because a store into a hole ends the process if the disk is full.
    private static func addPage(to descriptor: Int32, at offset: Int) -> Bool {
        // A short write sets no error number.
        errno = ENOSPC
        return unsafe pwrite(descriptor, [UInt8](repeating: 0, count: pageBytes), pageBytes, off_t(offset))
            == pageBytes
    }

    /// Frees the disk block of a board that has no marks left.
    package func deleteFile() { unsafe unlink(path) }

    /// The process is alive. Costs a store.
    package func beat(at now: WallClockInstant) {
        unsafe memory.storeBytes(
            of: UInt64(max(0, now.milliseconds)), toByteOffset: 8, as: UInt64.self)
    }

    /// Writes a mark into a free slot.
    package func set(_ slot: Int, _ mark: [UInt8]) {
        precondition(slot < slotCount && mark.count == Self.markBytes, "a mark that does not fit")
        let start = Self.headerBytes + slot * Self.slotBytes
        for (offset, byte) in mark.enumerated() {
            unsafe memory.storeBytes(of: byte, toByteOffset: start + offset, as: UInt8.self)
        }
        unsafe memory.storeBytes(
            of: Self.check(mark), toByteOffset: start + Self.markBytes, as: UInt64.self)
    }

    /// Frees a slot.
    package func clear(_ slot: Int) {
        precondition(slot < slotCount, "a slot that is none")
        unsafe memory.storeBytes(
            of: 0, toByteOffset: Self.headerBytes + slot * Self.slotBytes + Self.markBytes, as: UInt64.self)
    }

    /// FNV-1a, 64 bit, with the lowest bit set.
    private static func check(_ mark: [UInt8]) -> UInt64 {
        var hash: UInt64 = 0xCBF2_9CE4_8422_2325
        for byte in mark { hash = (hash ^ UInt64(byte)) &* 0x100_0000_01B3 }
        return hash | 1
    }

    private static func number(_ bytes: ArraySlice<UInt8>) -> UInt64 {
        bytes.reversed().reduce(0) { $0 << 8 | UInt64($1) }
    }

    private static func error(_ path: String) -> StoreError {
        let reason = unsafe String(cString: strerror(errno))
        return switch errno {
        case ENOSPC, EDQUOT: .full(path: path, reason: reason)
        case EROFS, EACCES, EPERM: .readOnly(path: path, reason: reason)
        default: .io(path: path, reason: reason)
        }
    }
}

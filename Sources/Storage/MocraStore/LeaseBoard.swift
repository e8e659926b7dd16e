import Glibc
import Synchronization

/// One run's slots in a `LeaseFile`, which mark the work that is inside module code. The marks are opaque
/// here.
///
/// Isolation: any thread. A slot belongs to whoever took it, and is freed when the board is released.
package final class LeaseBoard: Sendable {
    package static let markBytes = 32

    /// What an earlier process left of a run.
    package struct Remains: Sendable, Equatable {
        /// Identifies that process. 0 if it left no mark.
        package var epoch: UInt64 = 0
        /// The time after which the run has sent no request. Nil if unknown.
        package var idleSince: WallClockInstant?
        package var marks: [[UInt8]] = []
    }

    private let file: LeaseFile
    private let owner: LeaseFile.Owner
    private let slots = Mutex<[Int]>([])

    /// Deletes the marks that earlier processes left for the owner, so read `LeaseFile.remains` first.
    package init(_ file: LeaseFile, owner: LeaseFile.Owner) {
        (self.file, self.owner) = (file, owner)
        file.forget(owner)
        beat(at: .now())
    }

    deinit { file.release(slots.withLock { $0 }) }

    /// A free slot. Nil if the file is full or cannot grow.
    package func newSlot() -> Int? {
        guard let slot = file.takeSlot(for: owner) else { return nil }
        slots.withLock { $0.append(slot) }
        return slot
    }

    /// Records that the run is still active.
    package func beat(at now: WallClockInstant) { file.beat(at: now) }

    package func set(_ slot: Int, _ mark: [UInt8]) { file.set(slot, mark) }

    package func clear(_ slot: Int) { file.clear(slot) }
}

/// A memory-mapped file with the marks of all runs of a process. Marking costs a few stores, and the kernel
/// keeps them if the process is killed. A power cut may lose or tear marks, and torn ones are ignored.
///
/// ```
/// header (64 bytes): epoch (8) | last heartbeat in ms since 1970 (8)
/// slot (64 bytes):   mark (32) | hash of the mark, or 0 if there is none (8) | owner (16) | epoch (8)
/// ```
/// A slot's epoch is 0 in the files of earlier versions, and the header's applies.
///
/// Guard of `@unchecked Sendable`: the mapping lives as long as the object, and each slot has one user.
@safe package final class LeaseFile: @unchecked Sendable {
    /// A run, or one shard of it. The default is the only run of its process.
    package struct Owner: Sendable, Hashable {
        fileprivate let high: UInt64
        fileprivate let low: UInt64

        package init(high: UInt64 = 0, low: UInt64 = 0) { (self.high, self.low) = (high, low) }
    }

    private struct State {
        var fileBytes = 0
        var free: [Int] = []
        /// The marked slots of earlier processes. They stay until their owner resumes.
        var inherited: [Owner: [Int]] = [:]
    }

    private static let slotBytes = 64
    private static let pageBytes = 4_096
    private static let bytesMax = 64 << 20
    /// How long after its last heartbeat a process may still have sent a request.
    private static let aliveMs: Int64 = 5_000
    /// The marks of a run that never resumes are dropped this long after their process started.
    private static let keptMs: UInt64 = 90 * 86_400_000

    private let path: String
    private let memory: UnsafeMutableRawPointer
    /// When the file was opened, in milliseconds since 1970. It is always above the previous process's epoch.
    private var epoch: UInt64 = 0
    private let state = Mutex(State())
    /// The latest time at which a run that is not open now may have sent a request. 0 if that is unknown.
    private let idleSinceMs = Atomic<Int64>(0)

    /// Opens or creates the file.
    package init(path: String) throws(StoreError) {
        self.path = path
        let descriptor = unsafe open(path, O_RDWR | O_CREAT | O_CLOEXEC, 0o600)
        guard descriptor >= 0 else { throw Self.error(path) }
        defer { Glibc.close(descriptor) }
        let size = min(Self.bytesMax, Int(lseek(descriptor, 0, SEEK_END))) / Self.pageBytes * Self.pageBytes
        guard size > 0 || Self.addPage(to: descriptor, at: 0) else { throw Self.error(path) }
        let mapped = unsafe mmap(nil, Self.bytesMax, PROT_READ | PROT_WRITE, MAP_SHARED, descriptor, 0)
        guard let mapped = unsafe mapped, unsafe mapped != MAP_FAILED else { throw Self.error(path) }
        unsafe memory = mapped
        readEarlierMarks(fileBytes: max(size, Self.pageBytes))
    }

    deinit { unsafe munmap(memory, Self.bytesMax) }

    private func readEarlierMarks(fileBytes: Int) {
        let (earlier, aliveMs) = (self[0], Int64(clamping: self[8]))
        let nowMs = UInt64(clamping: WallClockInstant.now().milliseconds)
        epoch = max(nowMs, earlier &+ 1, 1)
        if aliveMs > 0 { idleSinceMs.store(min(aliveMs, .max / 2) + Self.aliveMs, ordering: .relaxed) }
        var found = State(fileBytes: fileBytes)
        for slot in (0..<fileBytes / Self.slotBytes - 1).reversed() {
            let start = Self.start(of: slot)
            // Earlier versions numbered their epochs from 1.
            let isExpired =
                self[start + 56] > Self.keptMs && self[start + 56] < nowMs - min(nowMs, Self.keptMs)
            // The hash of a torn mark does not match.
            guard self[start + 32] == Self.hash(mark(slot)), !isExpired else {
                if self[start + 32] != 0 { clear(slot) }
                found.free.append(slot)
                continue
            }
            if self[start + 56] == 0 { self[start + 56] = earlier }
            found.inherited[Owner(high: self[start + 40], low: self[start + 48]), default: []].append(slot)
        }
        state.withLock { $0 = found }
        self[0] = epoch
    }

    /// What earlier processes left of an owner that has no board now.
    package func remains(of owner: Owner) -> LeaseBoard.Remains {
        let slots = state.withLock { $0.inherited[owner] ?? [] }.sorted()
        let idleSinceMs = idleSinceMs.load(ordering: .relaxed)
        return LeaseBoard.Remains(
            epoch: slots.first.map { self[Self.start(of: $0) + 56] } ?? 0,
            idleSince: idleSinceMs > 0 ? WallClockInstant(milliseconds: idleSinceMs) : nil,
            marks: slots.map(mark))
    }

    /// Call it when a run has stopped fetching, before it can be opened again.
    package func runStopped(at now: WallClockInstant) {
        idleSinceMs.max(now.milliseconds + 1, ordering: .relaxed)
    }

    // MARK: Boards

    fileprivate func forget(_ owner: Owner) {
        if let slots = state.withLock({ $0.inherited.removeValue(forKey: owner) }) { release(slots) }
    }

    fileprivate func takeSlot(for owner: Owner) -> Int? {
        let slot = state.withLock { state -> Int? in
            if state.free.isEmpty, state.fileBytes < Self.bytesMax {
                let descriptor = unsafe open(path, O_WRONLY | O_CLOEXEC)
                guard descriptor >= 0 else { return nil }
                defer { Glibc.close(descriptor) }
                guard Self.addPage(to: descriptor, at: state.fileBytes) else { return nil }
                let first = state.fileBytes / Self.slotBytes - 1
                state.free = Array((first..<first + Self.pageBytes / Self.slotBytes).reversed())
                state.fileBytes += Self.pageBytes
            }
            return state.free.popLast()
        }
        guard let slot else { return nil }
        let start = Self.start(of: slot)
        (self[start + 40], self[start + 48], self[start + 56]) = (owner.high, owner.low, epoch)
        return slot
    }

    fileprivate func release(_ slots: [Int]) {
        for slot in slots { clear(slot) }
        state.withLock { $0.free += slots }
    }

    fileprivate func beat(at now: WallClockInstant) {
        state.withLock { _ in self[8] = UInt64(clamping: now.milliseconds) }
    }

    fileprivate func set(_ slot: Int, _ mark: [UInt8]) {
        precondition(mark.count == LeaseBoard.markBytes, "a mark that does not fit")
        unsafe (memory + Self.start(of: slot)).copyMemory(from: mark, byteCount: mark.count)
        self[Self.start(of: slot) + 32] = Self.hash(mark)
    }

    fileprivate func clear(_ slot: Int) { self[Self.start(of: slot) + 32] = 0 }

    // MARK: Helpers

    private subscript(offset: Int) -> UInt64 {
        get { unsafe memory.load(fromByteOffset: offset, as: UInt64.self) }
        set { unsafe memory.storeBytes(of: newValue, toByteOffset: offset, as: UInt64.self) }
    }

    private static func start(of slot: Int) -> Int { (slot + 1) * slotBytes }

    private func mark(_ slot: Int) -> [UInt8] {
        unsafe Array(
            UnsafeRawBufferPointer(start: memory + Self.start(of: slot), count: LeaseBoard.markBytes))
    }

    /// Writes zeros, because a store into a hole ends the process if the disk is full.
    private static func addPage(to descriptor: Int32, at offset: Int) -> Bool {
        // A short write sets no error number.
        errno = ENOSPC
        return unsafe pwrite(descriptor, [UInt8](repeating: 0, count: pageBytes), pageBytes, off_t(offset))
            == pageBytes
    }

    /// FNV-1a, 64 bit, with the lowest bit set.
    private static func hash(_ mark: [UInt8]) -> UInt64 {
        var hash: UInt64 = 0xCBF2_9CE4_8422_2325
        for byte in mark { hash = (hash ^ UInt64(byte)) &* 0x100_0000_01B3 }
        return hash | 1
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

/// A growable array with one owner, which spares each access the uniqueness check of `Array`.
@safe
struct Scratch<Element: BitwiseCopyable>: ~Copyable {
    private(set) var base: UnsafeMutablePointer<Element>
    private(set) var capacity: Int
    var count = 0
    private var isOwned = true

    /// Starts with a block that is small enough for the allocator's per-thread cache.
    init() {
        capacity = 1_024 / MemoryLayout<Element>.stride
        unsafe base = .allocate(capacity: capacity)
    }

    /// Starts in the caller's memory, which must not be empty. Call `moveToHeap` to outlive it.
    init(in memory: UnsafeMutableBufferPointer<Element>) {
        capacity = memory.count
        unsafe base = memory.baseAddress!
        isOwned = false
    }

    deinit {
        if isOwned { unsafe base.deallocate() }
    }

    mutating func moveToHeap() {
        if !isOwned { grow(to: count, keeping: count) }
    }

    subscript(index: Int) -> Element {
        @inline(__always) unsafeAddress {
            precondition(UInt(bitPattern: index) < UInt(bitPattern: count))
            return unsafe UnsafePointer(base + index)
        }
        @inline(__always) nonmutating unsafeMutableAddress {
            precondition(UInt(bitPattern: index) < UInt(bitPattern: count))
            return unsafe base + index
        }
    }

    @inline(__always)
    mutating func append(_ element: Element) {
        if count == capacity { grow(to: count + 1, keeping: count) }
        unsafe (base + count).initialize(to: element)
        count &+= 1
    }

    @inline(never)
    mutating func grow(to needed: Int, keeping kept: Int) {
        capacity = max(needed + 256, 2 * capacity)
        let larger = UnsafeMutablePointer<Element>.allocate(capacity: capacity)
        unsafe larger.moveInitialize(from: base, count: kept)
        if isOwned { unsafe base.deallocate() }
        unsafe base = larger
        isOwned = true
    }
}

/// Runs `body` with 1 KiB of the stack.
@inline(__always)
func withStackMemory<Element, Result>(
    of type: Element.Type, _ body: (UnsafeMutableBufferPointer<Element>) throws -> Result
) rethrows -> Result {
    unsafe try withUnsafeTemporaryAllocation(of: type, capacity: 1_024 / MemoryLayout<Element>.stride, body)
}

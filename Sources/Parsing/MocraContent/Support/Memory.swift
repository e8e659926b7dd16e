// The operations on spans that need pointers, and memory that lasts as long as the work on one page.
internal import Glibc

extension Span<UInt8> {
    @inline(__always) @_lifetime(immortal)
    init(_ word: StaticString) {
        unsafe self.init(unsafe: UnsafeBufferPointer(start: word.utf8Start, count: word.utf8CodeUnitCount))
    }

    /// The caller has to tie the result to the owner of the memory.
    @inline(__always) @_lifetime(immortal)
    init(unsafe bytes: UnsafeBufferPointer<UInt8>) {
        self = unsafe _overrideLifetime(Bytes(_unsafeElements: bytes), copying: ())
    }

    func firstIndex(of scalar: Unicode.Scalar) -> Int? {
        unsafe withUnsafeBytes { bytes in
            guard let start = bytes.baseAddress,
                let hit = unsafe memchr(start, Int32(scalar.value), bytes.count)
            else { return nil }
            return unsafe start.distance(to: UnsafeRawPointer(hit))
        }
    }

    func contains(byte scalar: Unicode.Scalar) -> Bool { firstIndex(of: scalar) != nil }

    /// Whether the bytes are the same, also in their case.
    func isIdentical(with other: Bytes) -> Bool {
        count == other.count && indices.allSatisfy { self[$0] == other[$0] }
    }

    var array: [UInt8] { unsafe withUnsafeBufferPointer { unsafe Array($0) } }
    var string: String { unsafe withUnsafeBufferPointer { unsafe String(decoding: $0, as: UTF8.self) } }
}

extension [UInt8] {
    mutating func append(_ text: Bytes) {
        unsafe text.withUnsafeBufferPointer { unsafe append(contentsOf: $0) }
    }
}

/// Hands out memory that never moves, and frees all of it at once.
@safe struct Arena: ~Copyable {
    private static let chunkBytes = 16 << 10

    private var chunks: [UnsafeMutableRawPointer] = unsafe []
    private var spare = unsafe UnsafeMutableRawBufferPointer(start: nil, count: 0)

    deinit { for index in unsafe chunks.indices { unsafe chunks[index].deallocate() } }

    /// `fill` gets `capacity` bytes, which are aligned to 8, and returns how many of them it has used.
    mutating func allocate(capacity: Int, fill: (UnsafeMutableRawPointer) -> Int)
        -> UnsafeMutableRawBufferPointer
    {
        if unsafe spare.count < capacity + 8 {
            unsafe spare = .allocate(byteCount: capacity + Self.chunkBytes, alignment: 8)
            unsafe chunks.append(spare.baseAddress!)
        }
        let used = unsafe UnsafeMutableRawBufferPointer(
            start: spare.baseAddress, count: fill(spare.baseAddress!))
        unsafe spare = UnsafeMutableRawBufferPointer(rebasing: spare[((used.count + 7) & ~7)...])
        return unsafe used
    }
}

/// An array in an arena. Its copies share their elements, and every access checks its index.
@safe struct Table<Element: BitwiseCopyable>: ~Escapable {
    private let base: UnsafeMutablePointer<Element>
    let count: Int

    @_lifetime(borrow arena)
    init(repeating element: Element, count: Int, in arena: UnsafeMutablePointer<Arena>) {
        let size = count * MemoryLayout<Element>.stride
        let memory = unsafe arena.pointee.allocate(capacity: size) { _ in size }
        unsafe base = memory.baseAddress!.initializeMemory(as: Element.self, repeating: element, count: count)
        self.count = count
    }

    func has(_ index: Int) -> Bool { UInt(bitPattern: index) < UInt(bitPattern: count) }

    subscript(index: Int) -> Element {
        get {
            precondition(has(index))
            return unsafe base[index]
        }
        nonmutating _modify {
            precondition(has(index))
            yield unsafe &base[index]
        }
    }

    func withAddress<Result>(_ body: (UnsafeMutablePointer<Element>) -> Result) -> Result {
        unsafe body(base)
    }
}

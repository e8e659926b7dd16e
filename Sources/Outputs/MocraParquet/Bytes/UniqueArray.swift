/// A fixed number of values that cannot be copied.
@safe struct UniqueArray<Element: ~Copyable>: ~Copyable {
    private let base: UnsafeMutablePointer<Element>
    let count: Int

    init(count: Int, element: (Int) -> Element) {
        self.count = count
        unsafe base = .allocate(capacity: count)
        for index in 0..<count { unsafe (base + index).initialize(to: element(index)) }
    }

    deinit { unsafe base.deinitialize(count: count).deallocate() }

    var indices: Range<Int> { 0..<count }

    subscript(index: Int) -> Element {
        unsafeAddress { unsafe UnsafePointer(address(of: index)) }
        unsafeMutableAddress { unsafe address(of: index) }
    }

    private func address(of index: Int) -> UnsafeMutablePointer<Element> {
        precondition(indices.contains(index), "index out of range")
        return unsafe base + index
    }
}

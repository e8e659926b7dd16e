// With `Array.append(addingCapacity:initializingWith:)`, a record of several parts checks its array's
// uniqueness and capacity once, which costs more than copying a short part.

extension OutputSpan where Element == UInt8 {
    @inlinable @inline(__always) @_lifetime(self: copy self)
    package mutating func append(bytes: RawSpan) {
        precondition(bytes.byteCount <= freeCapacity, "bytes beyond the reserved capacity")
        unsafe withUnsafeMutableBufferPointer { buffer, count in
            unsafe bytes.withUnsafeBytes { bytes in
                guard let source = bytes.baseAddress, let start = buffer.baseAddress else { return }
                unsafe UnsafeMutableRawPointer(start + count).copyMemory(from: source, byteCount: bytes.count)
                count += bytes.count
            }
        }
    }
}

extension [UInt8] {
    @inlinable package mutating func append(bytes: RawSpan) {
        append(addingCapacity: bytes.byteCount) { $0.append(bytes: bytes) }
    }
}

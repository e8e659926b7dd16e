/// Whether the bytes are UTF-8 without surrogates and overlong forms (RFC 3629, section 4).
///
/// Complexity: O(n). ASCII is passed over eight bytes at a time.
@usableFromInline
package func isUTF8(_ bytes: Span<UInt8>) -> Bool {
    unsafe bytes.withUnsafeBytes { buffer in
        guard let base = buffer.baseAddress else { return true }
        let count = buffer.count
        let start = unsafe firstNonASCII(base, count)
        return unsafe start == count || isUTF8(base, start, count)
    }
}

/// The offset of the first byte that is not ASCII, or less than eight before it; `count` if there is none.
private func firstNonASCII(_ base: UnsafeRawPointer, _ count: Int) -> Int {
    let high: UInt64 = 0x8080_8080_8080_8080
    guard count >= 8 else {
        // Two words that overlap, or the bytes one by one.
        if count >= 4 {
            let words =
                unsafe base.loadUnaligned(as: UInt32.self)
                | base.loadUnaligned(fromByteOffset: count - 4, as: UInt32.self)
            if words & 0x8080_8080 == 0 { return count }
        }
        var offset = 0
        while offset < count, unsafe base.load(fromByteOffset: offset, as: UInt8.self) < 0x80 { offset += 1 }
        return offset
    }
    var offset = 0
    while offset <= count - 8 {
        if unsafe base.loadUnaligned(fromByteOffset: offset, as: UInt64.self) & high != 0 { return offset }
        offset += 8
    }
    // The last eight bytes, which may overlap the previous word.
    return unsafe base.loadUnaligned(fromByteOffset: count - 8, as: UInt64.self) & high == 0 ? count : offset
}

/// A character begins at `start`.
private func isUTF8(_ base: UnsafeRawPointer, _ start: Int, _ end: Int) -> Bool {
    let bytes = unsafe base.assumingMemoryBound(to: UInt8.self)
    var offset = start
    while offset < end {
        let lead = unsafe bytes[offset]
        offset += 1
        if lead < 0x80 {
            offset += unsafe firstNonASCII(base + offset, end - offset)
            continue
        }
        // The second byte's range excludes overlong forms, surrogates and values above U+10FFFF.
        let (more, low, high): (Int, UInt8, UInt8)
        switch lead {
        case 0xc2...0xdf: (more, low, high) = (1, 0x80, 0xbf)
        case 0xe0: (more, low, high) = (2, 0xa0, 0xbf)
        case 0xed: (more, low, high) = (2, 0x80, 0x9f)
        case 0xe1...0xef: (more, low, high) = (2, 0x80, 0xbf)
        case 0xf0: (more, low, high) = (3, 0x90, 0xbf)
        case 0xf1...0xf3: (more, low, high) = (3, 0x80, 0xbf)
        case 0xf4: (more, low, high) = (3, 0x80, 0x8f)
        default: return false
        }
        guard end - offset >= more, case low...high = unsafe bytes[offset] else { return false }
        for next in (offset + 1)..<(offset + max(more, 1)) where unsafe bytes[next] & 0xc0 != 0x80 {
            return false
        }
        offset += more
    }
    return true
}

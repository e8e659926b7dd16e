internal import CMocraHTML

/// Collects texts, white space collapsed.
struct CollapsedText {
    /// Space for a whole block, which the C code may store at once, and for a leading space.
    private static var spareBytes: Int { 17 }

    private var bytes: [UInt8] = []
    private(set) var count = 0
    private var hasGap = false
    /// The number of input bytes, which may far exceed the collapsed length.
    private(set) var bytesRead = 0

    /// Inserts a word boundary before the next text.
    mutating func separate() {
        hasGap = true
        bytesRead += 1
    }

    /// Appends UTF-8 text.
    @unsafe
    mutating func append(_ text: UnsafeBufferPointer<UInt8>) {
        guard let start = text.baseAddress else { return }
        bytesRead += text.count
        let needed = count + text.count + Self.spareBytes
        if bytes.count < needed {
            bytes.append(contentsOf: repeatElement(0, count: max(needed - bytes.count, bytes.count)))
        }
        count = unsafe bytes.withUnsafeMutableBufferPointer { out in
            guard let end = out.baseAddress else { return count }
            return unsafe mocra_html_text_collapse(start, text.count, end, count, &hasGap)
        }
    }

    /// One text alone, which needs no growing buffer.
    @unsafe
    static func text(of text: UnsafeBufferPointer<UInt8>) -> String {
        unsafe withUnsafeTemporaryAllocation(of: UInt8.self, capacity: text.count + spareBytes) { out in
            var hasGap = false
            let count = unsafe mocra_html_text_collapse(
                text.baseAddress, text.count, out.baseAddress, 0, &hasGap)
            return unsafe String(decoding: UnsafeBufferPointer(rebasing: out[..<count]), as: UTF8.self)
        }
    }

    var text: String { String(decoding: bytes[..<count], as: UTF8.self) }

    subscript(range: Range<Int>) -> ArraySlice<UInt8> { bytes[range] }
}

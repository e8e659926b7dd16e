internal import CMocraHTML

/// Collects texts, white space collapsed.
struct CollapsedText {
    private var bytes: [UInt8] = []
    private(set) var count = 0
    private var hasGap = false
    /// Bytes that were read, which may be many more than are kept.
    private(set) var bytesRead = 0

    /// What stands before and behind is not one word.
    mutating func separate() {
        hasGap = true
        bytesRead += 1
    }

    /// UTF-8.
    @unsafe
    mutating func append(_ text: UnsafeBufferPointer<UInt8>) {
        guard let start = text.baseAddress else { return }
        bytesRead += text.count
        // A block is written as a whole, and a space before it.
        let needed = count + text.count + 17
        if bytes.count < needed {
            bytes.append(contentsOf: repeatElement(0, count: max(needed - bytes.count, bytes.count)))
        }
        count = unsafe bytes.withUnsafeMutableBufferPointer { out in
            guard let end = out.baseAddress else { return count }
            return unsafe mocra_html_text_collapse(start, text.count, end, count, &hasGap)
        }
    }

    var text: String { String(decoding: bytes[..<count], as: UTF8.self) }
}

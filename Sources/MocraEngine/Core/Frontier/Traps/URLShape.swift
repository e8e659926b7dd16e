package import MocraFastPath

/// Hashes of a URL's pattern, without its numbers and tokens, at four levels of decreasing detail.
///
/// The hashes must be the same in every process, because those of closed shapes are stored.
package struct URLShape: Sendable, Equatable {
    /// How many keys a shape has.
    static let levels = 4
    /// The key of the path with any query.
    static let pathLevel = 1
    /// The number of leading folders that define an area of a site.
    private static let areaFolders = 2

    /// By level: the path with the query's parameter names in any order, the path alone, its folder, and its
    /// area (the first two folders).
    ///
    /// A folder that is named by a token is usually a session. All its files then have one shape, and the
    /// first three keys are equal.
    private(set) var keys: [4 of UInt64]

    /// The area of the site that the URL is in.
    var area: UInt64 { keys[Self.levels - 1] }

    /// Complexity: O(length of the URL), no allocation.
    package init(_ url: WebURL) {
        let target = url.requestTarget.utf8
        let bytes = target.span
        var path = ShapeHash(UInt64(url.effectivePort) << 1 | (url.isSecure ? 1 : 0))
        var folder = path
        var area = path
        var isSession = false
        var slashes = 0
        var index = 0
        while index < bytes.count, bytes[index] != UInt8(ascii: "?") {
            if bytes[index] == UInt8(ascii: "/") {
                path.endWord()
                isSession = path.endsInToken
                folder = path
                if slashes <= Self.areaFolders { area = path }
                slashes += 1
            }
            path.take(bytes[index])
            index += 1
        }
        path.endWord()
        guard !isSession else {
            keys = [folder.with(2), folder.with(2), folder.with(2), area.with(3)]
            return
        }
        var names: UInt64 = 0
        while index < bytes.count {
            // `index` is at a `?` or `&`. The hashes are summed, so that parameter order is irrelevant.
            var name = ShapeHash(1)
            index += 1
            while index < bytes.count, bytes[index] != UInt8(ascii: "="), bytes[index] != UInt8(ascii: "&") {
                name.take(bytes[index])
                index += 1
            }
            name.endWord()
            names &+= name.value
            while index < bytes.count, bytes[index] != UInt8(ascii: "&") { index += 1 }
        }
        keys = [
            names == 0 ? path.value : path.with(names), path.value, folder.with(2), area.with(3),
        ]
    }

    package static func == (left: URLShape, right: URLShape) -> Bool {
        (0..<levels).allSatisfy { left.keys[$0] == right.keys[$0] }
    }
}

/// A hash of a sequence of words, in which all numbers and tokens are equal.
private struct ShapeHash {
    private static let start: UInt64 = 0xCBF2_9CE4_8422_2325
    private static let prime: UInt64 = 0x100_0000_01B3
    /// A longer word is a token, even without a digit.
    private static let wordBytesMax = 20
    /// A shorter mix of letters and digits may be a name, and does not mark a session.
    private static let tokenBytesMin = 8

    private(set) var value: UInt64
    /// Whether the word that `endWord` ended was a token, and not just a number.
    private(set) var endsInToken = false
    private var word = start
    private var wordBytes = 0
    private var hasDigit = false
    private var hasLetter = false

    init(_ seed: UInt64) { value = (Self.start ^ seed) &* Self.prime }

    /// Hashes the next byte of a path or parameter name. A percent-escape is part of its word.
    @inline(__always)
    mutating func take(_ byte: UInt8) {
        if ASCII.isLetter(byte) || ASCII.isDigit(byte) || byte == UInt8(ascii: "%") {
            word = (word ^ UInt64(byte)) &* Self.prime
            wordBytes += 1
            if ASCII.isDigit(byte) { hasDigit = true } else { hasLetter = true }
        } else {
            endWord()
            value = (value ^ UInt64(byte)) &* Self.prime
        }
    }

    mutating func endWord() {
        endsInToken =
            wordBytes > Self.wordBytesMax || hasDigit && hasLetter && wordBytes >= Self.tokenBytesMin
        guard wordBytes > 0 else { return }
        value = with(hasDigit || wordBytes > Self.wordBytesMax ? 1 : word)
        word = Self.start
        wordBytes = 0
        hasDigit = false
        hasLetter = false
    }

    func with(_ part: UInt64) -> UInt64 {
        let mixed = (value ^ part) &* 0x9E37_79B9_7F4A_7C15
        return mixed ^ (mixed >> 32)
    }
}

extension URLShape {
    /// A path with more segments is a trap.
    static let segmentsMax = 50
    /// A path that has a sequence of segments this many times in a row is a trap.
    static let repeatsMax = 6
    /// The longest sequence that is searched for, in segments.
    static let sequenceMax = 4

    /// Whether the path alone shows a loop of relative links: it has too many segments, or repeats a
    /// sequence.
    ///
    /// Repeated numbers and single letters do not count, since they are common in sharded folders and map
    /// tiles.
    ///
    /// Complexity: O(length of the path). It allocates only for deep paths.
    static func isEndless(_ url: WebURL) -> Bool {
        let path = url.path
        let text = path.utf8
        let bytes = text.span
        let slashes = bytes.indices.count { bytes[$0] == UInt8(ascii: "/") }
        guard slashes >= repeatsMax else { return false }
        guard slashes <= segmentsMax else { return true }
        let segments = path.utf8.split(separator: UInt8(ascii: "/"), omittingEmptySubsequences: false)
        for length in 1...sequenceMax {
            // Consecutive segments that equal the one `length` before, and how many of them are words.
            var equal = 0
            var words = 0
            for index in segments.indices.dropFirst(length) {
                guard segments[index].elementsEqual(segments[index - length]) else {
                    equal = 0
                    words = 0
                    continue
                }
                equal += 1
                if segments[index].count > 1, segments[index].contains(where: ASCII.isLetter) { words += 1 }
                if equal >= length * (repeatsMax - 1), words >= repeatsMax - 1 { return true }
            }
        }
        return false
    }
}

/// Punycode (RFC 3492), without the `xn--` prefix. Decoding is quadratic in the worst case, so the caller
/// must bound the length.
enum Punycode {
    private static let base: UInt32 = 36
    private static let thresholdMin: UInt32 = 1
    private static let thresholdMax: UInt32 = 26
    private static let skew: UInt32 = 38
    private static let damp: UInt32 = 700
    private static let biasStart: UInt32 = 72
    private static let codeStart: UInt32 = 0x80

    /// Decodes lowercase ASCII Punycode. Returns nil if it is invalid.
    ///
    /// Complexity: O(n²), because each insertion shifts the rest.
    static func decoded(_ bytes: ArraySlice<UInt32>) -> [UInt32]? {
        var result: [UInt32] = []
        var rest = bytes
        // A leading hyphen is not a delimiter, and fails below as an invalid digit.
        if let hyphen = bytes.lastIndex(of: UInt32(UInt8(ascii: "-"))), hyphen > bytes.startIndex {
            result = Array(bytes[..<hyphen])
            rest = bytes[(hyphen + 1)...]
        }
        var code = codeStart
        var index: UInt32 = 0
        var bias = biasStart
        while !rest.isEmpty {
            let start = index
            var weight: UInt32 = 1
            var position = base
            while true {
                guard let digit = rest.popFirst().flatMap(digit) else { return nil }
                guard let sum = added(index, times: digit, weight) else { return nil }
                index = sum
                let threshold = threshold(position, bias)
                if digit < threshold { break }
                let (product, overflows) = weight.multipliedReportingOverflow(by: base - threshold)
                guard !overflows else { return nil }
                weight = product
                position += base
            }
            let count = UInt32(result.count) + 1
            bias = adapted(index - start, count, isFirst: start == 0)
            let (next, overflows) = code.addingReportingOverflow(index / count)
            guard !overflows, next <= 0x10FFFF else { return nil }
            code = next
            index %= count
            result.insert(code, at: Int(index))
            index += 1
        }
        return result
    }

    /// Appends the Punycode of `text`. Returns false on overflow, which short text cannot cause.
    ///
    /// RFC 3492 scans the whole text for each distinct code point. Prefix counts replace that scan here, to
    /// avoid quadratic time.
    ///
    /// Complexity: O(n log n).
    static func encode(_ text: ArraySlice<UInt32>, into output: inout [UInt8]) -> Bool {
        // `written` marks the positions already encoded. `places` holds the rest, as (code, position).
        var written = PrefixCounts(count: text.count)
        var places: [UInt64] = []
        for (place, code) in text.enumerated() {
            if code < codeStart {
                output.append(UInt8(code))
                written.add(place)
            } else {
                places.append(UInt64(code) << 32 | UInt64(place))
            }
        }
        places.sort()
        if written.total > 0 { output.append(UInt8(ascii: "-")) }
        let basicCount = written.total
        var last = codeStart
        var delta: UInt32 = 0
        var bias = biasStart
        var index = 0
        while index < places.count {
            let code = UInt32(places[index] >> 32)
            guard let sum = added(delta, times: code - last, written.total + 1) else { return false }
            delta = sum
            let group = index
            var passed: UInt32 = 0
            while index < places.count, places[index] >> 32 == UInt64(code) {
                let smaller = written.before(Int(places[index] & 0xFFFF_FFFF))
                delta += smaller - passed
                passed = smaller
                let count = written.total + UInt32(index - group) + 1
                append(delta, bias, to: &output)
                bias = adapted(delta, count, isFirst: count == basicCount + 1)
                delta = 0
                index += 1
            }
            delta += written.total - passed + 1
            for entry in places[group..<index] { written.add(Int(entry & 0xFFFF_FFFF)) }
            last = code + 1
        }
        return true
    }

    /// Writes a generalised variable-length integer.
    private static func append(_ delta: UInt32, _ bias: UInt32, to output: inout [UInt8]) {
        var value = delta
        var position = base
        while true {
            let threshold = threshold(position, bias)
            if value < threshold { break }
            output.append(character(threshold + (value - threshold) % (base - threshold)))
            value = (value - threshold) / (base - threshold)
            position += base
        }
        output.append(character(value))
    }

    private static func added(_ sum: UInt32, times factor: UInt32, _ weight: UInt32) -> UInt32? {
        let (product, isTooMuch) = factor.multipliedReportingOverflow(by: weight)
        let (result, overflows) = sum.addingReportingOverflow(product)
        return isTooMuch || overflows || result > UInt32.max / 2 ? nil : result
    }

    private static func threshold(_ position: UInt32, _ bias: UInt32) -> UInt32 {
        position <= bias ? thresholdMin : min(position - bias, thresholdMax)
    }

    private static func adapted(_ delta: UInt32, _ count: UInt32, isFirst: Bool) -> UInt32 {
        var delta = isFirst ? delta / damp : delta / 2
        delta += delta / count
        var position: UInt32 = 0
        while delta > (base - thresholdMin) * thresholdMax / 2 {
            delta /= base - thresholdMin
            position += base
        }
        return position + (base - thresholdMin + 1) * delta / (delta + skew)
    }

    private static func digit(_ code: UInt32) -> UInt32? {
        switch code {
        case 0x61...0x7A: code - 0x61
        case 0x30...0x39: code - 0x30 + 26
        default: nil
        }
    }

    private static func character(_ digit: UInt32) -> UInt8 {
        digit < 26 ? UInt8(ascii: "a") + UInt8(digit) : UInt8(ascii: "0") + UInt8(digit - 26)
    }
}

/// Counts marked places before a given one, each step in O(log n) (a Fenwick tree).
private struct PrefixCounts {
    private var sums: [UInt32]
    private(set) var total: UInt32 = 0

    init(count: Int) {
        sums = Array(repeating: 0, count: count + 1)
    }

    mutating func add(_ place: Int) {
        total += 1
        var index = place + 1
        while index < sums.count {
            sums[index] += 1
            index += index & -index
        }
    }

    func before(_ place: Int) -> UInt32 {
        var sum: UInt32 = 0
        var index = place
        while index > 0 {
            sum += sums[index]
            index &= index - 1
        }
        return sum
    }
}

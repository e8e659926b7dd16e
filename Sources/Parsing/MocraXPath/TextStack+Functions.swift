// The string functions that work character by character. Each replaces its arguments, which end the stack,
// with its result.

extension TextStack {
    /// Keeps the characters whose position, counted from 1, is in the range. Either bound may be NaN.
    mutating func keepCharacters(of text: Range<Int>, from first: Double, before end: Double) {
        var position = 0.0
        var length = text.lowerBound
        for at in text {
            if self[at].startsCharacter { position += 1 }
            guard position < end else { break }
            guard position >= first else { continue }
            self[length] = self[at]
            length += 1
        }
        truncate(to: length)
    }

    mutating func normalizeSpace(from start: Int) {
        var length = start
        var hasGap = false
        for at in start..<count {
            let byte = self[at]
            if byte.isSpace {
                hasGap = length > start
                continue
            }
            if hasGap {
                self[length] = UInt8(ascii: " ")
                length += 1
                hasGap = false
            }
            self[length] = byte
            length += 1
        }
        truncate(to: length)
    }

    mutating func translate(_ text: Range<Int>, from old: Range<Int>, to new: Range<Int>) {
        // For each character, the offset of its replacement: 0 keeps it, and the end of `new` removes it.
        var ascii = [128 of Int](repeating: 0)
        var others: [UInt32: Int] = [:]
        var replacement = new.lowerBound
        var at = old.lowerBound
        while at < old.upperBound {
            let (key, next) = character(at: at, before: old.upperBound)
            if key >= 128 {
                others[key] = others[key] ?? replacement
            } else if ascii[Int(key)] == 0 {
                ascii[Int(key)] = replacement
            }
            if replacement < new.upperBound {
                replacement = character(at: replacement, before: new.upperBound).end
            }
            at = next
        }
        at = text.lowerBound
        while at < text.upperBound {
            let (key, next) = character(at: at, before: text.upperBound)
            let found = key < 128 ? ascii[Int(key)] : others[key] ?? 0
            if found == 0 {
                repeatBytes(at..<next)
            } else if found < new.upperBound {
                repeatBytes(found..<character(at: found, before: new.upperBound).end)
            }
            at = next
        }
        keep(new.upperBound..<count, at: text.lowerBound)
    }

    /// The bytes of one character as a number, and where it ends.
    private func character(at start: Int, before limit: Int) -> (key: UInt32, end: Int) {
        var key = UInt32(self[start])
        var end = start + 1
        while end < limit, !self[end].startsCharacter {
            key = key &<< 8 | UInt32(self[end])
            end += 1
        }
        return (key, end)
    }

    private mutating func repeatBytes(_ range: Range<Int>) {
        for at in range { append(self[at]) }
    }
}

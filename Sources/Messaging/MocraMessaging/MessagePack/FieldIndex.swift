/// Finds the value of a coding key in a map, or in an array that holds a struct's fields.
///
/// Strings are compared as bytes, because `String` treats equivalent forms as equal. A binary key names the
/// same field as a string with its bytes.
struct FieldIndex {
    private enum MapKey: Hashable {
        case text([UInt8])
        case integer(Int)
    }

    /// Up to this many string keys, a linear search is faster than hashing.
    private static var searchedCountMax: Int { 64 }

    private(set) var isPositional = false
    /// The indices in `source` of the first key or field, and of the value after the container.
    private var first = 0
    private var end = 0
    /// Where the last search ended, and that field's position. Types usually ask in the input's order.
    private var cursor = 0
    private var cursorPosition = 0
    /// The index of each key's value, if the map is not searched linearly.
    private var hashed: [MapKey: Int]?

    init() {}

    /// Checks that a map's keys are distinct, and that those that are strings are UTF-8.
    init(_ source: DecodingSource, at index: Int, count: Int, isPositional: Bool) throws(MessagePackError) {
        self.isPositional = isPositional
        first = index + 1
        end = source.values[index].next
        cursor = first
        guard !isPositional else { return }
        if count <= Self.searchedCountMax, hasDistinctStringKeys(in: source) { return }
        hashed = try hashKeys(count: count, in: source)
    }

    /// The index in `source` of the key's value.
    @inline(__always)
    mutating func find(_ key: some CodingKey, in source: DecodingSource) -> Int? {
        guard !isPositional, hashed == nil else { return findIndexed(key, in: source) }
        var name = key.stringValue
        if let wanted = name.shortWords, cursor < end, let found = shortKey(cursor, in: source),
            found == wanted
        {
            let value = cursor &+ 1
            let next = source.values[value].next
            cursor = next == end ? first : next
            return value
        }
        return name.withUTF8 { unsafe find(name: $0.span, in: source) }
    }

    @inline(never)
    private mutating func findIndexed<Key: CodingKey>(_ key: Key, in source: DecodingSource) -> Int? {
        guard let hashed else {
            guard Key.hasFieldPositions else { return nil }
            let position = (source.settings.usesFieldNumbers ? key.intValue : nil) ?? key.fieldPosition
            return position < 0 ? nil : find(position: position, in: source)
        }
        let name = key.stringValue
        if let index = hashed[.text(Array(name.utf8))] { return index }
        return (key.intValue ?? Int(name)).flatMap { hashed[.integer($0)] }
    }

    /// A fixed list of keys ignores unknown ones. With any other type, throws if an entry would be lost.
    func keys<Key: CodingKey>(in source: DecodingSource) throws(MessagePackError) -> [Key] {
        var keys: [Key] = []
        var names: Set<String> = []
        var index = isPositional ? end : first
        while index < end {
            defer { index = nextKey(index, in: source) }
            do throws(MessagePackError) {
                let key = try source.read(index) { (reader) throws(MessagePackError) -> Key? in
                    if source.kind(index) == .binary, Key.hasFieldPositions {
                        let name = Array(copying: try reader.readBinary())
                        return String(validating: name, as: UTF8.self).flatMap(Key.init(stringValue:))
                    }
                    guard source.kind(index) == .integer else {
                        return Key(stringValue: try reader.readString())
                    }
                    let number: Int = try reader.readInteger()
                    return Key(intValue: number) ?? Key(stringValue: String(number))
                }
                guard let key else { continue }
                keys.append(key)
                if !Key.hasFieldPositions, !names.insert(key.stringValue).inserted {
                    throw MessagePackError(.duplicateKey, at: source.values[index].offset)
                }
            } catch {
                if !Key.hasFieldPositions { throw error }
            }
        }
        return keys
    }

    private func nextKey(_ index: Int, in source: DecodingSource) -> Int {
        source.values[source.values[index].next].next
    }

    private mutating func find(position: Int, in source: DecodingSource) -> Int? {
        if position < cursorPosition { (cursor, cursorPosition) = (first, 0) }
        while cursorPosition < position, cursor < end {
            cursor = source.values[cursor].next
            cursorPosition += 1
        }
        return cursor < end ? cursor : nil
    }

    private mutating func find(name: Span<UInt8>, in source: DecodingSource) -> Int? {
        guard first < end else { return nil }
        var index = cursor
        repeat {
            let candidate = index
            index = source.values[index + 1].next
            if index == end { index = first }
            if isKey(candidate, name, in: source) {
                cursor = index
                return candidate + 1
            }
        } while index != cursor
        return nil
    }

    /// The words of the key at `index`, if it is a short ASCII string, as most keys are.
    @inline(__always)
    private func shortKey(_ index: Int, in source: DecodingSource) -> (low: UInt64, high: UInt64)? {
        let offset = source.values[index].offset
        return unsafe source.bytes.withUnsafeBufferPointer { bytes in
            // The source has checked that each value is within its bytes.
            let length = unsafe Int(bytes[offset] &- MessagePackMarker.stringMin)
            guard length < 16 else { return nil }
            let name = unsafe UnsafeBufferPointer(start: bytes.baseAddress! + offset + 1, count: length)
            return unsafe String(shortASCII: name.span)?.shortWords
        }
    }

    /// Whether the string key at `index` equals `name`. The key ends where its value starts.
    @inline(__always)
    private func isKey(_ index: Int, _ name: Span<UInt8>, in source: DecodingSource) -> Bool {
        let offset = source.values[index].offset
        let marker = source.bytes[offset]
        let header =
            marker <= MessagePackMarker.stringMax ? 1 : 1 + 1 &<< Int(marker - MessagePackMarker.string8)
        let start = offset + header
        guard source.values[index + 1].offset - start == name.count else { return false }
        return unsafe source.bytes.withUnsafeBufferPointer { bytes in
            for position in name.indices where unsafe bytes[start &+ position] != name[position] {
                return false
            }
            return true
        }
    }

    /// Returns false if a key is not a valid string, or is repeated.
    private func hasDistinctStringKeys(in source: DecodingSource) -> Bool {
        // One bit for each key's hash, so that most keys need no comparison.
        var seen: UInt64 = 0
        var index = first
        while index < end {
            guard
                let hash = shortKey(index, in: source).map({ $0.low ^ $0.high })
                    ?? longKeyHash(index, in: source)
            else { return false }
            let bit: UInt64 = 1 &<< ((hash &* 0x9e37_79b9_7f4a_7c15) &>> 58)
            if seen & bit != 0, isRepeated(index, in: source) { return false }
            seen |= bit
            index = source.values[index &+ 1].next
        }
        return true
    }

    /// Nil if the key is not a valid string. A short key with a long header has the hash of its usual form.
    @inline(never)
    private func longKeyHash(_ index: Int, in source: DecodingSource) -> UInt64? {
        source.read(index) { reader in
            guard let name = try? reader.readStringBytes() else { return nil }
            if let (low, high) = String(shortASCII: name)?.shortWords { return low ^ high }
            return name.isEmpty ? 0 : UInt64(name.count) &<< 8 | UInt64(name[name.count - 1])
        }
    }

    @inline(never)
    private func isRepeated(_ index: Int, in source: DecodingSource) -> Bool {
        source.read(index) { reader in
            guard let name = try? reader.readUncheckedStringBytes() else { return true }
            var earlier = first
            while earlier < index, !isKey(earlier, name, in: source) {
                earlier = nextKey(earlier, in: source)
            }
            return earlier < index
        }
    }

    private func hashKeys(count: Int, in source: DecodingSource) throws(MessagePackError) -> [MapKey: Int] {
        var places = [MapKey: Int](minimumCapacity: count)
        var index = first
        while index < end {
            let key = try source.read(index) { (reader) throws(MessagePackError) -> MapKey? in
                // No `CodingKey` can stand for other kinds, or for an integer outside `Int`'s range.
                switch try reader.peek() {
                case .string: return .text(Array(copying: try reader.readStringBytes()))
                case .binary: return .text(Array(copying: try reader.readBinary()))
                case .integer: return (try? reader.readInteger()).map(MapKey.integer)
                default: return nil
                }
            }
            if let key, places.updateValue(index + 1, forKey: key) != nil {
                throw MessagePackError(.duplicateKey, at: source.values[index].offset)
            }
            index = nextKey(index, in: source)
        }
        return places
    }
}

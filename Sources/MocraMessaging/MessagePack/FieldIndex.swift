/// Finds the value of a coding key in a map, or in an array that holds a struct's fields.
///
/// Strings are compared as bytes, because `String` treats equivalent forms as equal.
final class FieldIndex {
    private enum MapKey: Hashable {
        case text([UInt8])
        case integer(Int)
    }

    /// Up to this many string keys, a linear search is faster than hashing.
    private static var searchedCountMax: Int { 64 }

    let isPositional: Bool
    private let source: DecodingSource
    /// The indices in `source` of the first key or field, and of the value after the container.
    private let first: Int
    private let end: Int
    /// Where the last search ended, and that field's position. Types usually ask in the input's order.
    private var cursor: Int
    private var cursorPosition = 0
    /// The index of each key's value, if the map is not searched linearly.
    private var hashed: [MapKey: Int]?

    /// Checks that a map's keys are distinct, and that those that are strings are UTF-8.
    init(_ source: DecodingSource, at index: Int, count: Int, isPositional: Bool) throws(MessagePackError) {
        self.source = source
        self.isPositional = isPositional
        first = index + 1
        end = source.values[index].next
        cursor = first
        guard !isPositional else { return }
        if count <= Self.searchedCountMax, try hasDistinctStringKeys() { return }
        hashed = try hashKeys(count: count)
    }

    /// The index in `source` of the key's value.
    func find<Key: CodingKey>(_ key: Key) -> Int? {
        if isPositional { return Key.hasFieldPositions ? find(position: key.fieldPosition) : nil }
        var name = key.stringValue
        guard let hashed else { return name.withUTF8 { unsafe find(name: $0.span) } }
        if let index = hashed[.text(Array(name.utf8))] { return index }
        return (key.intValue ?? Int(name)).flatMap { hashed[.integer($0)] }
    }

    func keys<Key: CodingKey>() -> [Key] {
        var keys: [Key] = []
        var index = isPositional ? end : first
        while index < end {
            let key: Key? = source.read(index) { reader in
                if let name = try? reader.readString() { return Key(stringValue: name) }
                guard source.kind(index) == .integer else { return nil }
                return (try? reader.readInteger()).flatMap(Key.init(intValue:))
            }
            if let key { keys.append(key) }
            index = nextKey(index)
        }
        return keys
    }

    private func nextKey(_ index: Int) -> Int { source.values[source.values[index].next].next }

    private func find(position: Int) -> Int? {
        if position < cursorPosition { (cursor, cursorPosition) = (first, 0) }
        while cursorPosition < position, cursor < end {
            cursor = source.values[cursor].next
            cursorPosition += 1
        }
        return cursor < end ? cursor : nil
    }

    private func find(name: Span<UInt8>) -> Int? {
        guard first < end else { return nil }
        var index = cursor
        repeat {
            if isKey(index, name) {
                cursor = index
                return index + 1
            }
            index = source.values[index + 1].next
            if index == end { index = first }
        } while index != cursor
        return nil
    }

    /// Whether the string key at `index` equals `name`. The key ends where its value starts.
    @inline(__always)
    private func isKey(_ index: Int, _ name: Span<UInt8>) -> Bool {
        let offset = source.values[index].offset
        let marker = source.bytes[offset]
        let header =
            marker <= MessagePackMarker.stringMax ? 1 : 1 + 1 &<< Int(marker - MessagePackMarker.string8)
        let start = offset + header
        guard source.values[index + 1].offset - start == name.count else { return false }
        for position in name.indices where source.bytes[start + position] != name[position] { return false }
        return true
    }

    /// Returns false if a key is not a string, or is repeated.
    private func hasDistinctStringKeys() throws(MessagePackError) -> Bool {
        let bytes = source.bytes
        var reader = MessagePackReader(bytes.span)
        // One bit for each key's length and last byte, so that most keys need no comparison.
        var seen: UInt64 = 0
        var index = first
        while index < end {
            reader.position = source.values[index].offset
            guard try reader.peek() == .string else { return false }
            let name = try reader.readStringBytes()
            let bit: UInt64 = 1 &<< UInt64(name.isEmpty ? 0 : name.count &* 11 &+ Int(name[name.count - 1]))
            var earlier = seen & bit == 0 ? index : first
            while earlier < index {
                if isKey(earlier, name) { return false }
                earlier = nextKey(earlier)
            }
            seen |= bit
            index = nextKey(index)
        }
        return true
    }

    private func hashKeys(count: Int) throws(MessagePackError) -> [MapKey: Int] {
        var places = [MapKey: Int](minimumCapacity: count)
        var index = first
        while index < end {
            let key = try source.read(index) { (reader) throws(MessagePackError) -> MapKey? in
                // No `CodingKey` can stand for other kinds, or for an integer outside `Int`'s range.
                switch try reader.peek() {
                case .string: return .text(Array(copying: try reader.readStringBytes()))
                case .integer: return (try? reader.readInteger()).map(MapKey.integer)
                default: return nil
                }
            }
            if let key, places.updateValue(index + 1, forKey: key) != nil {
                throw MessagePackError(.duplicateKey, at: source.values[index].offset)
            }
            index = nextKey(index)
        }
        return places
    }
}

package import MocraFastPath
internal import MocraJSON

/// An item taken apart into its members, to be compared with an earlier version and written as a change.
package struct ChangeItem: Sendable {
    package enum Kind: UInt8, Sendable {
        case new, changed, removed, unchanged
    }

    /// The members that `line` adds, in order.
    package static let fieldNames: [String] = ["change", "previous", "_mocra_key", "_mocra_id"]
    /// The member that says where an item was found. It comes first, and only upsert tables receive it.
    package static let sourceName: String = "_mocra_source"
    private static let sourcePrefix: [UInt8] = Array("{\"\(sourceName)\":".utf8)
    private static let reservedNames: [ArraySlice<UInt8>] = (fieldNames + [sourceName]).map { quoted($0) }

    /// Names keep their quotes.
    private var members: [(name: ArraySlice<UInt8>, value: ArraySlice<UInt8>)] = []

    /// An item that is not an object becomes the member `value`. Members with a reserved name get the prefix
    /// `item_`.
    package init(_ line: [UInt8]) {
        var index = JSONIndex()
        guard index.parseObject(line.span) else {
            members = [(Self.quoted("value"), line[...])]
            return
        }
        index.forEachMember { written, value in
            var name = line[written.source]
            if Self.reservedNames.contains(name) { name = ArraySlice("\"item_".utf8) + name.dropFirst() }
            members.append((name, line[index[value].source]))
        }
    }

    /// The item in a row of an upsert table, without the members that `line` has added.
    package static func original(of row: [UInt8]) -> [UInt8] {
        var bytes: [UInt8] = [UInt8(ascii: "{")]
        var index = JSONIndex()
        if index.parseObject(row.span) {
            index.forEachMember { written, value in
                let name = row[written.source]
                if !reservedNames.contains(name) { append(name, row[index[value].source], to: &bytes) }
            }
        }
        if bytes.count > 1 { bytes.removeLast() }
        return bytes + [UInt8(ascii: "}")]
    }

    /// Change items without their sources.
    package static func droppingSources(of items: ItemBatch) -> ItemBatch {
        let lines = items.splitLines
        guard lines.contains(where: { $0.starts(with: sourcePrefix) }) else { return items }
        var bytes: [UInt8] = []
        var index = JSONIndex()
        for line in lines {
            let hasSource = line.starts(with: sourcePrefix) && index.parseObject(line.span)
            let end = hasSource ? index[2].source.upperBound : 0
            bytes.append(UInt8(ascii: "{"))
            bytes += line.dropFirst(end + 1)
            bytes.append(UInt8(ascii: "\n"))
        }
        var batch = ItemBatch(lines: bytes, count: items.count)
        batch.source = items.source
        return batch
    }

    /// A member's name, as `key` and `digest` take it.
    package static func quoted(_ name: String) -> ArraySlice<UInt8> {
        var writer = JSONWriter()
        writer.string(name)
        return writer.bytes[...]
    }

    /// The hash of the named members' values. Nil if one of them is missing or null.
    package func key(_ names: [ArraySlice<UInt8>]) -> URLFingerprint? {
        var hash = URLFingerprint(high: 0, low: 0)
        for name in names {
            guard let value = value(name), !value.elementsEqual("null".utf8) else { return nil }
            hash = hash.mixed(with: URLFingerprint(value.span))
        }
        return hash
    }

    /// A hash that does not depend on the order of the members.
    package func digest(ignoring ignored: [ArraySlice<UInt8>]) -> UInt64 {
        var sum: UInt64 = 0
        for (name, value) in members where !ignored.contains(name) {
            sum &+= URLFingerprint(name.span).mixed(with: URLFingerprint(value.span)).low
        }
        return sum
    }

    /// The item as a change, with its line feed. `previous` lists the earlier values of the members that
    /// differ.
    package func line(_ kind: Kind, id: ChangeID, previous: ChangeItem? = nil, source: [UInt8]? = nil)
        -> [UInt8]
    {
        var bytes: [UInt8] = [UInt8(ascii: "{")]
        if let source { bytes = Self.sourcePrefix + source + [UInt8(ascii: ",")] }
        for (name, value) in members { Self.append(name, value, to: &bytes) }
        bytes += "\"change\":\"\(kind)\",".utf8
        if let previous {
            bytes += "\"previous\":{".utf8
            for (name, old) in previous.members where value(name) != old {
                Self.append(name, old, to: &bytes)
            }
            for (name, _) in members where previous.value(name) == nil {
                Self.append(name, ArraySlice("null".utf8), to: &bytes)
            }
            if bytes.last == UInt8(ascii: ",") { bytes.removeLast() }
            bytes += "},".utf8
        }
        bytes += "\"_mocra_key\":\"\(id.key)\",\"_mocra_id\":\"\(id.text)\"}\n".utf8
        return bytes
    }

    private func value(_ name: ArraySlice<UInt8>) -> ArraySlice<UInt8>? {
        members.first { $0.name == name }?.value
    }

    private static func append(_ name: ArraySlice<UInt8>, _ value: ArraySlice<UInt8>, to bytes: inout [UInt8])
    {
        bytes += name
        bytes.append(UInt8(ascii: ":"))
        bytes += value
        bytes.append(UInt8(ascii: ","))
    }
}

/// The `_mocra_id` of a change item: `KEY.CREATED.REVISION`, followed by `.removed` for a removal.
///
/// The time of creation keeps revisions apart when a key returns after its history was dropped.
package struct ChangeID: Sendable {
    private static let removalSuffix = ".removed"

    package let text: String

    package init(key: URLFingerprint, createdMs: Int64, revision: Int, isRemoval: Bool) {
        let digits = RunIdentifier(high: key.high, low: key.low).description
        text = "\(digits).\(String(createdMs, radix: 36)).\(revision)" + (isRemoval ? Self.removalSuffix : "")
    }

    /// The time in an id. Nil if it is not that of a change.
    package static func createdMs(of text: String) -> Int64? {
        text.split(separator: ".").dropFirst().first.flatMap { Int64($0, radix: 36) }
    }

    /// Wraps any item's id. For an item that is not a change, `key` is the whole id.
    init(_ text: String) { self.text = text }

    var key: Substring { text.prefix { $0 != "." } }
    var isRemoval: Bool { text.hasSuffix(Self.removalSuffix) }
}

extension ItemBatch.Source {
    /// The placeholder for `page` in a batch of change items, each of which ends with its own `_mocra_id`.
    package static let changes = URLFingerprint(high: 0, low: 0)
}

extension ItemBatch {
    /// A batch of change items with `ids` and `origin` set.
    func identifiedAsChanges() -> ItemBatch {
        var (lines, ids): ([UInt8], [String]) = ([], [])
        var all = URLFingerprint(high: 0, low: 0)
        for line in splitLines {
            let id = line.dropLast("\"}".utf8.count).split(separator: UInt8(ascii: "\"")).last ?? []
            lines += line.dropLast(",\"_mocra_id\":\"\"}".utf8.count + id.count)
            lines += "}\n".utf8
            ids.append(String(decoding: id, as: UTF8.self))
            all = all.mixed(with: URLFingerprint(id.span))
        }
        var batch = ItemBatch(lines: lines, count: count)
        batch.source = source
        return batch.identified(as: ids, origin: RunIdentifier(high: all.high, low: all.low).description)
    }
}

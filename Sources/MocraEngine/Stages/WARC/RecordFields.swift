import MocraFastPath

/// The fields with which a replayed item names its WARC record.
package struct RecordFields: JSONRepresentable {
    package static let types: [DeclaredFieldType] = [
        DeclaredFieldType("warc_record_id", .string), DeclaredFieldType("warc_file", .string),
        DeclaredFieldType("warc_offset", .int), DeclaredFieldType("warc_length", .int),
    ]

    private let id: String?
    private let file: String
    private let offset: Int
    private let length: Int?

    init(of answer: ArchivedAnswers.Answer, in source: ArchiveSource) {
        id = answer.record.field("WARC-Record-ID")
        file = source.name
        offset = answer.place.offset
        length = answer.length
    }

    package func writeJSON(to writer: inout JSONWriter) {
        writer.beginObject()
        writer.field("warc_record_id", id)
        writer.field("warc_file", file)
        writer.field("warc_offset", offset)
        writer.field("warc_length", length)
        writer.endObject()
    }

    /// The items with these fields as their last members. An item that is not an object stays as it is.
    func added(to items: ItemBatch) -> ItemBatch {
        var own = ItemBatch()
        own.append(self)
        var lines: [UInt8] = []
        for line in items.splitLines {
            guard line.last == UInt8(ascii: "}") else {
                lines += line + [0x0A]
                continue
            }
            lines += line.dropLast()
            if line.count > 2 { lines.append(UInt8(ascii: ",")) }
            lines += own.lines.dropFirst()
        }
        return ItemBatch(lines: lines, count: items.count)
    }
}

import MocraFastPath

/// A response record whose body is in a spool. It is compressed while it is written.
struct SpooledRecord: Sendable {
    private static let sampleBytes: Int = 64 << 10
    /// More than a record's header and an HTTP head have together.
    static let headsBytesMax: Int = 256 << 10

    /// Its block is only the HTTP head.
    let record: WARCRecord
    let body: BodySpool
    let isCompressed: Bool

    /// Passes on the record as it is stored, in pieces of about a megabyte. Blocks.
    ///
    /// - Parameter path: What errors call the archive.
    func write(path: String, with write: ([UInt8]) throws(SinkError) -> Void) throws(SinkError) {
        func read(from offset: Int, bytesMax: Int) throws(SinkError) -> [UInt8] {
            do {
                return try body.read(from: offset, bytesMax: bytesMax)
            } catch {
                throw .unreadableSpool(error, for: path)
            }
        }
        var member: GzipMemberWriter?
        if isCompressed {
            // Most large files are compressed already, and deflating those is slow.
            let sample = try read(from: body.size / 2, bytesMax: Self.sampleBytes)
            let shrinks = FramePackers.fastGzip.pack(sample)?.count ?? .max < sample.count / 10 * 9
            member = GzipMemberWriter(level: shrinks ? 1 : 0)
            if member == nil { throw .cannotWrite(path: path, reason: "out of memory for compression") }
        }
        let heads = record.heads(bodyBytes: body.size)
        try write(member?.add(heads) ?? heads)
        for offset in stride(from: 0, to: body.size, by: BodySpool.pieceBytes) {
            let piece = try read(from: offset, bytesMax: BodySpool.pieceBytes)
            try write(member?.add(piece) ?? piece)
        }
        let terminator = Array("\r\n\r\n".utf8)
        try write(member?.add(terminator, isLast: true) ?? terminator)
    }

    /// The most that a file has of the response record that begins with these bytes. 0 unless its header and
    /// its HTTP head agree on the size, so that a damaged length never passes for a large record.
    static func storedBytesMax(ofRecordAt start: [UInt8]) -> Int {
        var content = start
        if start.starts(with: [0x1F, 0x8B]), var reader = GzipMemberReader() {
            content = []
            _ = reader.read(start.span, into: &content, room: headsBytesMax)
        }
        func length(in fields: [(name: String, value: String)]) -> Int? {
            fields.first { $0.name.lowercased() == "content-length" }.flatMap { Int($0.value) }
        }
        guard let blank = content.firstRange(of: Array("\r\n\r\n".utf8)),
            let header = length(in: WARCRecord.fields(ofBlock: Array(content[..<blank.upperBound]))),
            let head = HTTPHead.read(Array(content[blank.upperBound...])), let body = length(in: head.fields),
            0..<1 << 60 ~= body, header == head.end + body
        else { return 0 }
        // Stored deflate blocks add a few bytes each.
        return header + header / 1_000
    }
}

extension SinkError {
    static func unreadableSpool(_ error: FileDescriptor.Failure, for path: String) -> SinkError {
        .cannotWrite(path: path, reason: "a body cannot be read from its temporary file (\(error.reason))")
    }
}

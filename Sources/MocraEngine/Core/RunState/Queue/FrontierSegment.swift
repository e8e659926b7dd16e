import MocraFastPath

/// The value of a frontier row that holds up to 32 queued URLs of one host.
///
/// ```
/// format (1 byte, 2) | template (bytes) | members, by ascending index
///   template: a `FrontierRow` with a fingerprint, or empty
///   member:   index (1 byte) | URL bytes shared with the template | rest of the URL | fingerprint (16 bytes)
///         or: index + 64 (1 byte) | the same, without the fingerprint
///         or: index + 128 (1 byte) | a `FrontierRow` of its own (bytes)
/// ```
/// The row's key is that of index 0, and a member's sequence is the row's plus its index. A `FrontierRow`
/// under such a key counts as a segment with that one member. An omitted fingerprint is that of the URL, in
/// the template's namespace.
struct FrontierSegment {
    static let membersMax = 32

    private static let format: UInt8 = 2
    private static let ownRow: UInt8 = 128
    private static let derived: UInt8 = 64

    /// The format, the template and the members so far.
    private var row: RowWriter
    private let template: Range<Int>
    private let templateURL: String
    /// Nil if all members store their fingerprints.
    private let namespace: UInt64?
    /// Whether the template is the row of member 0.
    private var isFirst: Bool = true
    private(set) var count = 0

    // MARK: Building

    /// Begins with the URL of `first`, whose other fields hold for all members.
    ///
    /// - Parameter scratch: Memory to reuse between calls.
    init(_ first: FrontierRow, omitsFingerprints: Bool, _ scratch: inout RowWriter) {
        guard let identity = first.identity else { preconditionFailure("a template without a fingerprint") }
        scratch.removeAll()
        first.write(to: &scratch)
        row = RowWriter(capacity: 960)
        row.byte(Self.format)
        row.blob(scratch.bytes)
        (template, templateURL) = (
            row.bytes.count - scratch.bytes.count..<row.bytes.count, first.request.url.href
        )
        let url = templateURL.utf8
        namespace = omitsFingerprints ? identity.high ^ URLFingerprint(url.span).high : nil
        append(url.span, identity)
    }

    /// Begins the next segment with the same template.
    mutating func removeMembers() {
        row.removeLast(row.bytes.count - template.upperBound)
        (count, isFirst) = (0, false)
    }

    mutating func append(_ url: Span<UInt8>, _ identity: URLFingerprint) {
        precondition(count < Self.membersMax, "a frontier segment is full")
        let known = templateURL.utf8
        let knownBytes = known.span
        let shared = Self.sharedCount(url, knownBytes)
        var isDerived = false
        if let namespace {
            isDerived = Request.identity(ofGet: URLFingerprint(url), namespace: namespace) == identity
        }
        row.byte(UInt8(count) | (isDerived ? Self.derived : 0))
        row.number(shared)
        row.number(url.count - shared)
        unsafe row.append(url.extracting(droppingFirst: shared).bytes)
        let words: [2 of UInt64] = [identity.high.bigEndian, identity.low.bigEndian]
        if !isDerived { unsafe row.append(words.span.bytes) }
        count += 1
    }

    /// The length of the common prefix.
    private static func sharedCount(_ left: Span<UInt8>, _ right: Span<UInt8>) -> Int {
        let limit = min(left.count, right.count)
        var count = 0
        while count + 8 <= limit {
            let difference =
                unsafe left.bytes.unsafeLoadUnaligned(fromByteOffset: count, as: UInt64.self)
                ^ right.bytes.unsafeLoadUnaligned(fromByteOffset: count, as: UInt64.self)
            if difference != 0 { return count + difference.littleEndian.trailingZeroBitCount / 8 }
            count += 8
        }
        while count < limit, left[count] == right[count] { count += 1 }
        return count
    }

    func withValue(_ body: (RawSpan) -> Void) {
        let bytes = row.bytes
        unsafe body(bytes.span.bytes.extracting(count == 1 && isFirst ? template : bytes.indices))
    }

    /// Appends a member to a segment without a template, which begins if `writer` is empty.
    static func append(_ row: RawSpan, at index: Int, to writer: inout RowWriter) {
        if writer.bytes.isEmpty {
            writer.byte(format)
            writer.number(0)
        }
        write(index, row, to: &writer)
    }

    // MARK: Stored values

    /// Calls `visit` with the index and the `FrontierRow` bytes of each member from index `first` on, until
    /// it returns false. Returns whether it never did.
    ///
    /// Errors: `RowError` for a malformed segment, and those of `visit`.
    static func forEach(
        in value: RawSpan, from first: Int = 0, _ visit: (Int, RawSpan) throws -> Bool
    ) throws -> Bool {
        var reader = RowReader(value)
        guard try reader.byte() == format else { return try first > 0 || visit(0, value) }
        let template = try reader.part(try reader.count())
        var row = RowWriter()
        var previous = -1
        var known: (url: (start: Int, text: Range<Int>), namespace: UInt64)?
        while !reader.isAtEnd {
            let member = try Member(&reader, after: &previous)
            guard member.index >= first else { continue }
            guard let shared = member.sharedCount else {
                guard try visit(member.index, value.extracting(member.rest)) else { return false }
                continue
            }
            let (url, namespace) = try known ?? Self.read(template: template)
            known = (url, namespace)
            guard shared <= url.text.count else {
                throw RowError(reason: "a URL prefix out of range", offset: member.rest.lowerBound)
            }
            row.removeAll()
            row.append(template.extracting(first: url.start))
            row.number(shared + member.rest.count - (member.isDerived ? 0 : 16))
            let start = row.bytes.count
            row.append(template.extracting(url.text).extracting(first: shared))
            row.append(value.extracting(member.rest))
            if member.isDerived {
                let own = unsafe row.bytes.withUnsafeBufferPointer {
                    unsafe URLFingerprint($0.span.extracting(droppingFirst: start))
                }
                let identity = Request.identity(ofGet: own, namespace: namespace)
                row.sortable(identity.high)
                row.sortable(identity.low)
            }
            row.append(template.extracting(droppingFirst: url.text.upperBound + 16))
            let bytes = row.bytes
            guard unsafe try visit(member.index, bytes.span.bytes) else { return false }
        }
        return true
    }

    /// `value` with the member at `index` replaced by a `FrontierRow`, or removed if `row` is nil. An empty
    /// value stands for no row.
    static func replacing(_ index: Int, with row: [UInt8]?, in value: RawSpan) throws(RowError) -> [UInt8] {
        var before = RowWriter(capacity: value.byteCount + (row?.count ?? 0) + 8)
        var after = value.byteCount..<value.byteCount
        var hasOthers = false
        var reader = RowReader(value)
        before.byte(format)
        let first = value.isEmpty ? nil : try reader.byte()
        if first == format {
            _ = try reader.part(try reader.count())
            var (end, previous) = (reader.offset, -1)
            while !reader.isAtEnd {
                let start = reader.offset
                let member = try Member(&reader, after: &previous)
                if member.index != index { hasOthers = true }
                if member.index < index { end = reader.offset }
                guard member.index > index else { continue }
                after = start..<value.byteCount
                break
            }
            before.append(value.extracting(1..<end))
        } else {
            before.number(0)
            hasOthers = !value.isEmpty && index > 0
            if hasOthers { write(0, value, to: &before) }
        }
        if !hasOthers, index == 0 || row == nil { return row ?? [] }
        if let row { unsafe write(index, row.span.bytes, to: &before) }
        before.append(value.extracting(after))
        return before.bytes
    }

    private static func write(_ index: Int, _ row: RawSpan, to writer: inout RowWriter) {
        writer.byte(UInt8(index) | ownRow)
        writer.number(row.byteCount)
        writer.append(row)
    }

    private static func read(template: RawSpan) throws(RowError)
        -> (url: (start: Int, text: Range<Int>), namespace: UInt64)
    {
        let url = try FrontierRow.urlField(in: template)
        let fingerprint = unsafe template.extracting(url.text).withUnsafeBytes {
            unsafe URLFingerprint($0.bindMemory(to: UInt8.self).span)
        }
        return (url, try FrontierRow.Head(template).identity.high ^ fingerprint.high)
    }

    private struct Member {
        let index: Int
        let isDerived: Bool
        /// Nil for a member with a row of its own.
        let sharedCount: Int?
        /// Where its own row is, or the rest of its URL with its fingerprint.
        let rest: Range<Int>

        @_lifetime(reader: copy reader)
        init(_ reader: inout RowReader, after previous: inout Int) throws(RowError) {
            let first = try reader.byte()
            isDerived = first & (ownRow | derived) == derived
            index = Int(first & ~(isDerived ? derived : ownRow))
            guard index > previous, index < membersMax else {
                throw RowError(reason: "a segment member out of order", offset: reader.offset - 1)
            }
            previous = index
            sharedCount = first & ownRow == 0 ? try reader.count() : nil
            let count = try reader.count()
            let start = reader.offset
            _ = try reader.part(count)
            if sharedCount != nil, !isDerived { _ = try reader.part(16) }
            rest = start..<reader.offset
        }
    }
}

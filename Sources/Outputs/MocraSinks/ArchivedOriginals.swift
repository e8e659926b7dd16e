// Resolves revisit records (WARC 1.1, §6.7) to the records that hold their payloads.

import DequeModule
import MocraFastPath

/// An index of the records that revisits refer to, wherever in a set of archives they are.
///
/// Call `expect` for every record, then `locate`, then `original(of:)`. Memory grows with the number of
/// revisits, plus at most 64 MiB of cached records.
package struct ArchivedOriginals: Sendable {
    private struct Candidate {
        var place: ArchivedAnswers.Location
        var date: String
        var digest: String?
        /// Set if the record is a revisit too.
        var reference: Reference?
        /// Whether its HTTP head describes the payload, which that of a 304 does not.
        var hasHead: Bool
    }

    /// What a revisit says about its original.
    private struct Reference {
        let keys: Keys
        /// The original is not newer than this.
        let latest: String

        init(of revisit: WARCRecord) {
            keys = Keys(referredToBy: revisit)
            latest = Keys.instant(revisit.field("WARC-Date") ?? "", padding: "9")
        }

        var isNamed: Bool { keys.id != nil || keys.capture != nil }
    }

    private var candidates: [URLFingerprint: [Candidate]] = [:]
    /// Records in the middle of a gzip member, which cannot be reached by seeking.
    private var cached: [ArchivedAnswers.Location: WARCRecord] = [:]
    private var cacheBytesLeft = 64 << 20

    package init() {}

    package mutating func expect(_ record: WARCRecord) {
        guard record.kind == .revisit else { return }
        for key in Keys(referredToBy: record).all { candidates[key] = [] }
    }

    /// Reads the archives once, unless they have no revisits.
    package mutating func locate(in paths: [String]) throws(WARCError) {
        for path in paths where !candidates.isEmpty {
            var answers = try ArchivedAnswers(path: path, blockBytesMax: cacheBytesLeft + (64 << 10))
            while let answer = try answers.next() { add(answer.record, at: answer.place) }
        }
    }

    /// Nil if the archives lack the record with the revisit's payload.
    func original(of revisit: WARCRecord) throws(WARCError) -> RevisitOriginal? {
        guard let places = places(ofOriginal: revisit), let payload = try record(at: places.payload) else {
            return nil
        }
        guard let head = places.head else { return RevisitOriginal(payload: payload) }
        return RevisitOriginal(payload: payload, head: try record(at: head))
    }

    /// Follows a chain of revisits to its payload. `head` is the first of them that describes the payload.
    func places(ofOriginal revisit: WARCRecord) -> (
        payload: ArchivedAnswers.Location, head: ArchivedAnswers.Location?
    )? {
        var reference = Reference(of: revisit)
        var head: ArchivedAnswers.Location?
        var visited: Set<ArchivedAnswers.Location> = []
        while let found = target(of: reference, except: visited) {
            guard let next = found.reference else { return (found.place, head) }
            if head == nil, found.hasHead { head = found.place }
            visited.insert(found.place)
            reference = next
        }
        return nil
    }

    private func target(of reference: Reference, except visited: Set<ArchivedAnswers.Location>) -> Candidate?
    {
        let keys = reference.keys
        func matches(_ key: URLFingerprint?) -> [Candidate] {
            (key.flatMap { candidates[$0] } ?? []).filter { !visited.contains($0.place) }
        }
        let named = matches(keys.id) + matches(keys.capture).filter { keys.allows($0.digest) }
        let found = named.first { $0.reference == nil } ?? matches(keys.payload).first ?? named.first
        // Another capture of the URL is no substitute for one that was named and is absent.
        guard found == nil, !reference.isNamed else { return found }
        return matches(keys.url).filter { $0.date <= reference.latest && keys.allows($0.digest) }.reversed()
            .max { $0.date < $1.date }
    }

    private func record(at place: ArchivedAnswers.Location) throws(WARCError) -> WARCRecord? {
        if let record = cached[place] { return record }
        return try ArchivedAnswers.record(at: place)
    }

    private mutating func add(_ record: WARCRecord, at place: ArchivedAnswers.Location) {
        let keys = Keys(of: record)
        var wanted = keys.all.filter { candidates[$0] != nil }
        guard !wanted.isEmpty, record.kind != .conversion else { return }
        let reference = record.kind == .revisit ? Reference(of: record) : nil
        let status = record.httpHead?.status
        let hasHead = status != nil && status != 304
        // An error page or a redirect is not what a later "not modified" confirms.
        var isConfirmable = status == 200
        if let reference {
            wanted.removeAll { $0 == keys.payload }
            // A revisit that names only its own URL adds nothing to the chain.
            let leadsOn = reference.isNamed || reference.keys.payload != nil || reference.keys.url != keys.url
            isConfirmable = leadsOn && (isConfirmable || !hasHead)
        }
        if !isConfirmable { wanted.removeAll { $0 == keys.url } }
        let candidate = Candidate(
            place: place, date: Keys.instant(record.field("WARC-Date") ?? "", padding: "0"),
            digest: reference == nil ? keys.digest : reference?.keys.digest, reference: reference,
            hasHead: hasHead)
        for key in wanted { candidates[key]?.append(candidate) }
        if place.index > 0, record.memoryBytes <= cacheBytesLeft {
            cached[place] = record
            cacheBytesLeft -= record.memoryBytes
        }
    }
}

/// The records that a revisit stands for.
struct RevisitOriginal: Sendable {
    var payload: WARCRecord
    /// Another revisit between the two, whose HTTP head replaces that of `payload`.
    var head: WARCRecord?
}

/// The latest responses of a single pass, to which the revisits that follow them may refer.
package struct RecentOriginals {
    private static let bytesMax: Int = 16 << 20

    private var records: Deque<(keys: [URLFingerprint], number: Int, bytes: Int)> =
        Deque()
    private var byKey: [URLFingerprint: (record: WARCRecord, number: Int)] = [:]
    private var bytes: Int = 0
    private var count: Int = 0

    package init() {}

    package mutating func add(_ record: WARCRecord) {
        let size = record.memoryBytes
        guard record.kind != .revisit, size <= Self.bytesMax / 4 else { return }
        let keys = Keys(of: record).exact
        count += 1
        for key in keys { byKey[key] = (record, count) }
        records.append((keys, count, size))
        bytes += size
        while bytes > Self.bytesMax, let oldest = records.popFirst() {
            bytes -= oldest.bytes
            for key in oldest.keys where byKey[key]?.number == oldest.number { byKey[key] = nil }
        }
    }

    /// The record itself, or a revisit's original. A URL alone finds none, since its latest capture may be
    /// gone.
    package func payload(of record: WARCRecord) -> WARCRecord? {
        guard record.kind == .revisit else { return record }
        let keys = Keys(referredToBy: record)
        return keys.exact.compactMap { byKey[$0]?.record }.first { keys.allows(Keys(of: $0).digest) }
    }
}

extension WARCRecord {
    fileprivate var memoryBytes: Int { fields.reduce(block.count + 256) { $0 + $1.value.utf8.count + 64 } }
}

/// The ways to name a record.
private struct Keys {
    let id: URLFingerprint?
    /// URL and date.
    let capture: URLFingerprint?
    let payload: URLFingerprint?
    let url: URLFingerprint?
    /// `algorithm:hex`.
    let digest: String?

    var all: [URLFingerprint] { [id, capture, payload, url].compactMap { $0 } }
    /// Those that identify the payload.
    var exact: [URLFingerprint] { [id, capture, payload].compactMap { $0 } }

    init(of record: WARCRecord) {
        self.init(
            id: record.field("WARC-Record-ID"), url: record.url, date: record.field("WARC-Date"),
            digest: record.field("WARC-Payload-Digest"))
    }

    init(referredToBy revisit: WARCRecord) {
        // The digest of a 304 response may be that of its own, empty payload.
        let isNotModified = revisit.field("WARC-Profile")?.contains("server-not-modified") ?? false
        self.init(
            id: revisit.field("WARC-Refers-To"),
            url: revisit.field("WARC-Refers-To-Target-URI") ?? revisit.url,
            date: revisit.field("WARC-Refers-To-Date"),
            digest: isNotModified ? nil : revisit.field("WARC-Payload-Digest"))
    }

    private init(id: String?, url: String?, date: String?, digest: String?) {
        func key(_ text: String) -> URLFingerprint { URLFingerprint(Array(text.utf8).span) }
        let target = url.map(WARCRecord.withoutBrackets).map { (try? WebURL($0))?.href ?? $0 }
        let normalized = digest.flatMap(Self.normalized)
        self.id = id.map { key("id \(WARCRecord.withoutBrackets($0))") }
        capture = date.map { key("capture \(Self.seconds($0)) \(target ?? "")") }
        payload = normalized.map { key("digest \($0)") }
        self.url = target.map { key("url \($0)") }
        self.digest = normalized
    }

    /// False if the other digest proves that the payloads differ.
    func allows(_ other: String?) -> Bool {
        guard let digest, let other else { return true }
        return digest == other || digest.prefix { $0 != ":" } != other.prefix { $0 != ":" }
    }

    /// A date as `yyyyMMddHHmmss`. References often come from an index, which has no fractions of a second.
    static func seconds(_ date: String) -> String {
        String(decoding: date.utf8.filter { 48...57 ~= $0 }.prefix(14), as: UTF8.self)
    }

    /// A date with nine digits after its seconds, so that two of them compare as text.
    static func instant(_ date: String, padding: Character) -> String {
        let digits = String(decoding: date.utf8.filter { 48...57 ~= $0 }.prefix(23), as: UTF8.self)
        return digits + String(repeating: padding, count: 23 - digits.utf8.count)
    }

    /// Writers use Base32 or hex, in either case, and label SHA-1 as `sha1`, `sha-1` or not at all.
    private static func normalized(_ digest: String) -> String? {
        let parts = digest.lowercased().split(separator: ":")
        guard let value = parts.last, value != "-" else { return nil }
        var text = (parts.count > 1 ? String(parts[0].filter { $0 != "-" }) : "sha1") + ":"
        if value.allSatisfy(\.isHexDigit) { return text + value }
        var (bits, count) = (0, 0)
        for byte in value.utf8 where byte != UInt8(ascii: "=") {
            // "a" to "z" are 0 to 25, and "2" to "7" follow.
            let digit = Int(byte) - (byte >= 97 ? 97 : 24)
            bits = (bits & 0xFF) << 5 | (digit & 31)
            count += 5
            guard count >= 8 else { continue }
            count -= 8
            text += String(0x100 | (bits >> count) & 0xFF, radix: 16).dropFirst()
        }
        return text
    }
}

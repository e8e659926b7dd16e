// Resolves revisit records (WARC 1.1, §6.7) to the records that hold their payloads.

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
    }

    private var candidates: [URLFingerprint: [Candidate]] = [:]
    /// References that lead to another revisit.
    private var indirect: Set<URLFingerprint> = []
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

    /// The record with the revisit's payload; nil if the archives lack it.
    func original(of revisit: WARCRecord) throws(WARCError) -> WARCRecord? {
        guard let place = place(ofOriginal: revisit) else { return nil }
        if let record = cached[place] { return record }
        return try ArchivedAnswers.record(at: place)
    }

    func place(ofOriginal revisit: WARCRecord) -> ArchivedAnswers.Location? {
        let keys = Keys(referredToBy: revisit)
        func matches(_ key: URLFingerprint?) -> [Candidate] { key.flatMap { candidates[$0] } ?? [] }
        var found =
            matches(keys.id).first ?? matches(keys.capture).first { keys.allows($0.digest) }
            ?? matches(keys.payload).first
        // Another capture of the URL is no substitute for one that was named and is absent.
        let named = [keys.id, keys.capture].compactMap { $0 }
        if found == nil, named.isEmpty || !indirect.isDisjoint(with: named) {
            let date = Keys.seconds(revisit.field("WARC-Refers-To-Date") ?? revisit.field("WARC-Date") ?? "")
            found = matches(keys.url).filter { $0.date <= date && keys.allows($0.digest) }.max {
                $0.date < $1.date
            }
        }
        return found?.place
    }

    private mutating func add(_ record: WARCRecord, at place: ArchivedAnswers.Location) {
        let keys = Keys(of: record)
        var wanted = keys.all.filter { candidates[$0] != nil }
        guard !wanted.isEmpty else { return }
        if record.kind == .revisit { return indirect.formUnion(wanted) }
        // An error page or a redirect is not what a later "not modified" confirms.
        if record.httpHead?.status != 200 { wanted.removeAll { $0 == keys.url } }
        let candidate = Candidate(
            place: place, date: Keys.seconds(record.field("WARC-Date") ?? ""), digest: keys.digest)
        for key in wanted { candidates[key]?.append(candidate) }
        let size = record.fields.reduce(record.block.count) { $0 + $1.value.utf8.count + 64 }
        if place.index > 0, size <= cacheBytesLeft {
            cached[place] = record
            cacheBytesLeft -= size
        }
    }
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

// Chooses which capture to replay when archives hold several of one page.

package import MocraFastPath

/// The last capture of a page wins, unless another tool recorded a failed or partial one after a good one.
package struct CaptureSelection {
    private var chosen: [URLFingerprint: (number: Int, isGood: Bool)] = [:]
    /// The capture that a revisit replaced, which counts again if the revisit's original is missing.
    private var replaced: [URLFingerprint: (number: Int, revisit: WARCRecord)] = [:]
    private var repeats = 0

    package init() {}

    /// Captures by other tools that are not replayed. Valid after `finish`.
    package var superseded: Int { repeats - replaced.count }

    /// - Parameter number: The position of the answer among those of all files.
    package mutating func add(_ answer: ArchivedAnswers.Answer, number: Int) {
        let page = Self.page(of: answer)
        let isGood = answer.facts != nil || Self.isGood(answer.record)
        if answer.facts == nil, let earlier = chosen[page] {
            repeats += 1
            if earlier.isGood, !isGood { return }
            let fallback = replaced.removeValue(forKey: page)?.number ?? earlier.number
            if answer.record.kind == .revisit {
                replaced[page] = (fallback, WARCRecord(fields: answer.record.fields, block: []))
            }
        }
        chosen[page] = (number, isGood)
    }

    package mutating func finish(_ originals: ArchivedOriginals) {
        replaced = replaced.filter { originals.place(ofOriginal: $0.value.revisit) == nil }
    }

    package func contains(_ answer: ArchivedAnswers.Answer, number: Int) -> Bool {
        let page = Self.page(of: answer)
        return chosen[page]?.number == number || replaced[page]?.number == number
    }

    /// The key under which captures compete. An unreadable record gets its own key, so that it is reported.
    private static func page(of answer: ArchivedAnswers.Answer) -> URLFingerprint {
        let (record, facts) = (answer.record, answer.facts)
        let isReadable = facts != nil || record.kind != .response || record.httpHead != nil
        return key(of: answer, name: (isReadable ? record.url : nil) ?? "\(answer.place)")
    }

    /// A key that competing captures share. It needs no block.
    package static func target(of answer: ArchivedAnswers.Answer) -> URLFingerprint {
        key(of: answer, name: answer.record.url ?? "")
    }

    private static func key(of answer: ArchivedAnswers.Answer, name: String) -> URLFingerprint {
        URLFingerprint(Array("\(answer.facts?.module ?? "") \(answer.facts?.node ?? "") \(name)".utf8).span)
    }

    private static func isGood(_ record: WARCRecord) -> Bool {
        guard let head = record.httpHead else { return record.kind == .revisit }
        let hasContent = 200..<300 ~= head.status && head.status != 206
        if record.kind == .revisit { return hasContent || head.status == 304 }
        return hasContent && head.end < record.block.count && record.field("WARC-Truncated") == nil
    }
}

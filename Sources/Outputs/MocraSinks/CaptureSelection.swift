// Chooses which capture to replay when archives hold several of one page.

package import MocraFastPath

/// The last capture of a page wins. If another tool made one of two captures, a failed or partial one does
/// not replace a good one.
package struct CaptureSelection {
    private var chosen: [URLFingerprint: (number: Int, isGood: Bool, isForeign: Bool)] = [:]
    /// The capture that a revisit replaced, which counts again if the revisit's original is missing.
    private var replaced: [URLFingerprint: (number: Int, revisit: WARCRecord)] = [:]
    private var repeats = 0
    private let module: String
    private let step: String

    /// Other tools' captures compete with those of the module's step that parses them.
    package init(module: String, step: String) {
        self.module = module
        self.step = step
    }

    /// The captures that are not replayed because of another tool's. Valid after `finish`.
    package var superseded: Int { repeats - replaced.count }

    /// - Parameter number: The position of the answer among those of all files.
    package mutating func add(_ answer: ArchivedAnswers.Answer, number: Int) {
        let page = page(of: answer)
        let isGood = Self.isGood(answer.record)
        let isForeign = answer.facts == nil
        if let earlier = chosen[page], isForeign || earlier.isForeign {
            repeats += 1
            if earlier.isGood, !isGood { return }
            let fallback = replaced.removeValue(forKey: page)?.number ?? earlier.number
            if answer.record.kind == .revisit {
                replaced[page] = (fallback, WARCRecord(fields: answer.record.fields, block: []))
            }
        }
        chosen[page] = (number, isGood, isForeign)
    }

    package mutating func finish(_ originals: ArchivedOriginals) {
        replaced = replaced.filter { originals.places(ofOriginal: $0.value.revisit) == nil }
    }

    package func contains(_ answer: ArchivedAnswers.Answer, number: Int) -> Bool {
        let page = page(of: answer)
        return chosen[page]?.number == number || replaced[page]?.number == number
    }

    /// The key under which captures compete. An unreadable record gets its own key, so that it is reported.
    private func page(of answer: ArchivedAnswers.Answer) -> URLFingerprint {
        let (record, facts) = (answer.record, answer.facts)
        let isReadable = facts != nil || record.kind != .response || record.httpHead != nil
        return key(of: answer, name: (isReadable ? record.url : nil) ?? "\(answer.place)")
    }

    /// A key that competing captures share. It needs no block.
    package func target(of answer: ArchivedAnswers.Answer) -> URLFingerprint {
        key(of: answer, name: answer.record.url ?? "")
    }

    private func key(of answer: ArchivedAnswers.Answer, name: String) -> URLFingerprint {
        let text = "\(answer.facts?.module ?? module) \(answer.facts?.node ?? step) \(name)"
        return URLFingerprint(Array(text.utf8).span)
    }

    private static func isGood(_ record: WARCRecord) -> Bool {
        // A page's text is no substitute for the page.
        guard record.kind != .conversion, let head = record.httpHead else { return record.kind == .revisit }
        let hasContent = 200..<300 ~= head.status && head.status != 206
        if record.kind == .revisit { return hasContent || head.status == 304 }
        return hasContent && head.end < record.block.endIndex && record.field("WARC-Truncated") == nil
    }
}

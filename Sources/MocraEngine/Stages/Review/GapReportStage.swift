/// Writes a page's gaps into its items, as the member `warning`, for the steps that ask for that.
final class GapReportStage: Feature, VerdictStage {
    init?(_ context: FeatureContext) {
        guard context.hasStep(where: { $0.describeGaps != nil }) else { return nil }
    }

    func addStages(to pipeline: Pipeline) { pipeline.verdict.append(self) }

    func review(_ verdict: Verdict, _ attempt: Attempt) -> Verdict {
        guard case .commit = verdict, !attempt.gaps.warnings.isEmpty,
            let text = attempt.rules?.describeGaps?(attempt.gaps), !text.isEmpty
        else { return verdict }
        var writer = JSONWriter()
        writer.beginObject()
        writer.field("warning", text)
        writer.endObject()
        let (items, newline) = (attempt.output.items, UInt8(ascii: "\n"))
        // It replaces each item's closing brace.
        let ending: [UInt8] = [UInt8(ascii: ",")] + writer.bytes.dropFirst() + [newline]
        var lines: [UInt8] = []
        for line in items.lines.split(separator: newline) {
            lines += line.dropLast()
            lines += ending
        }
        attempt.output.replaceItems(with: ItemBatch(lines: lines, count: items.count))
        return verdict
    }
}

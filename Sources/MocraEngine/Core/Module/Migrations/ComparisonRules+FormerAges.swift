import MocraFastPath

/// Version 0.8.0 read ages by their words alone, and took Chinese and Japanese deadlines for ages. A page
/// that it has read is compared by those rules once more, so that the upgrade is no change.
extension ComparisonRules {
    private static let formerAges = TextPattern(
        literal: ages.description + #"|(?<![月\d])(?<!月 )\d{1,3} ?(?:秒|分钟|分鐘|分|小时|小時|時間|天|日|周|週間|个月|か月)"#
            + #"前(?![\p{Han}\p{Hiragana}])"#)

    /// Whether `removingAges` may differ from `removingFormerAges`.
    package static func readsAgesAnew(in page: VisibleText) -> Bool {
        page.times.contains(where: isAge) || page.text.utf8.span.contains(ignoringCase: "前")
    }

    package static func removingFormerAges(from page: VisibleText) -> [UInt8]? {
        guard formerAges.firstMatch(in: page.text) != nil else { return nil }
        return page.blocks.flatMap { removing(formerAges, from: Array($0.text), in: $0) }
    }
}

import MocraFastPath

/// A page's text as it was when its items last changed.
struct SketchRow: HistoryRow {
    var sketch: TextSketch

    init(_ sketch: TextSketch) { self.sketch = sketch }

    init(_ reader: inout RowReader) throws(RowError) { sketch = TextSketch(bits: try reader.sortable64()) }

    func write(to writer: inout RowWriter) { writer.sortable(sketch.bits) }
}

/// The item of a page whose text was replaced by a short one. It waits until the pass has shown whether
/// many pages have turned into that text. The item of a possible copy waits too, for its canonical page.
struct HeldChange: HistoryRow, Sendable {
    var url: String
    var step: String
    var item: PageVisit.Item
    /// `PageReading.noticeDigest`, or a number of the page's own if it waits only as a copy.
    var text: UInt64
    var sketch: TextSketch
    var previous: TextSketch
    /// Since when the page has been held.
    var heldAt: Int64
    /// Set once many pages have had the text. It stays set while the others recover.
    var isWithheld: Bool = false
    /// The page's new Markdown file, which is written when the item is emitted.
    var replacement: MarkdownFile?
    var copy: HeldCopy?

    init(
        url: String, step: String, _ item: PageVisit.Item, text: UInt64, sketch: TextSketch,
        previous: TextSketch, heldAt: Int64
    ) {
        self.url = url
        self.step = step
        self.item = item
        self.text = text
        self.sketch = sketch
        self.previous = previous
        self.heldAt = heldAt
    }

    init(_ reader: inout RowReader) throws(RowError) {
        (url, step, text) = (try reader.text(), try reader.text(), try reader.sortable64())
        sketch = TextSketch(bits: try reader.sortable64())
        previous = TextSketch(bits: try reader.sortable64())
        (heldAt, isWithheld) = (try reader.signed(), try reader.byte() != 0)
        let key = URLFingerprint(high: try reader.sortable64(), low: try reader.sortable64())
        let isKeyed = try reader.byte() != 0
        let digest = try reader.sortable64()
        let line = try reader.blob()
        item = PageVisit.Item(
            key: key, isKeyed: isKeyed, digest: digest, line: line, members: ChangeItem(line))
        if !reader.isAtEnd { replacement = try MarkdownFile(&reader) }
        guard !reader.isAtEnd else { return }
        copy = try HeldCopy(&reader)
        item.strictDigest = try reader.sortable64()
    }

    func write(to writer: inout RowWriter) {
        writer.text(url)
        writer.text(step)
        for word in [text, sketch.bits, previous.bits] { writer.sortable(word) }
        writer.signed(heldAt)
        writer.byte(isWithheld ? 1 : 0)
        for word in [item.key.high, item.key.low] { writer.sortable(word) }
        writer.byte(item.isKeyed ? 1 : 0)
        writer.sortable(item.digest)
        writer.blob(item.line)
        if replacement != nil || copy != nil { writer.file(replacement) }
        guard let copy else { return }
        copy.write(to: &writer)
        writer.sortable(item.strictDigest ?? item.digest)
    }
}

/// Decides which of one host's held changes are emitted. Show it all of them, then ask about each.
struct ReplacementMachine: Sendable {
    private struct Group: Sendable {
        var count: Int = 0
        var previous: TextSketch
        /// Pages that had one text before, such as a page's aliases, are expected to change together.
        var hadDifferentTexts: Bool = false
        var isWithheld: Bool = false
    }

    /// The host's pages with items that were requested while the changes were held.
    var pageCount: Int = 0
    /// When the first of them was held.
    private(set) var start: Int64 = .max
    private var groups: [UInt64: Group] = [:]

    /// Whether `pageCount` matters.
    var hasSharedText: Bool { groups.values.contains(where: \.hadDifferentTexts) }

    mutating func add(_ change: HeldChange) {
        var group = groups[change.text] ?? Group(previous: change.previous)
        group.count += 1
        if group.previous != change.previous { group.hadDifferentTexts = true }
        if change.isWithheld { group.isWithheld = true }
        groups[change.text] = group
        start = min(start, change.heldAt)
    }

    func withholds(_ change: HeldChange) -> Bool {
        guard let group = groups[change.text] else { return change.isWithheld }
        return group.isWithheld
            || group.hadDifferentTexts && RemovalMachine.isMass(group.count, of: max(group.count, pageCount))
    }
}

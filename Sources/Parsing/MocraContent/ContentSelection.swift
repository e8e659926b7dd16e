internal import CMocraContent

/// The main content of a page.
package struct ContentSelection: Sendable {
    /// The value in `mask` of an element that is marked as hidden but has main content.
    package static let keptHidden = UInt8(MOCRA_CONTENT_KEEP_HIDDEN)

    /// One byte for each node, which is 0 unless the node is main content or an ancestor of it.
    package let mask: [UInt8]
    /// The letters and digits that were left out although they may be content. 0 unless that deserves a
    /// warning.
    package let lettersLeftOut: Int
}

extension PageTree {
    /// `isPrecise` leaves doubtful blocks out. Complexity: linear in the page.
    package func selection(isPrecise: Bool) -> ContentSelection {
        var mask = [UInt8](repeating: 0, count: count)
        let result = unsafe mocra_content_select(base, isPrecise, &mask)
        precondition(result >= 0, "no memory for the content of a page")
        dropSkipLinks(from: &mask)
        return ContentSelection(mask: mask, lettersLeftOut: Int(result))
    }
}

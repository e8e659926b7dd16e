internal import CMocraHTML

/// The `onclick` attributes of a page.
package enum ClickHandlers {
    /// False if none of them mentions `location`, so that the page needs no tree to find them.
    package static func mayNavigate(in html: RawSpan) -> Bool {
        unsafe html.withUnsafeBytes {
            unsafe mocra_html_may_navigate_on_click(
                $0.baseAddress?.assumingMemoryBound(to: UInt8.self), $0.count)
        }
    }
}

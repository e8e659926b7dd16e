/// How much of an HTML page counts as its content.
package enum ContentExtent: Sendable {
    /// The main content without its doubtful blocks.
    case precise
    case main
    case wholePage

    package init(isWholePage: Bool, isPrecise: Bool = false) {
        self = isWholePage ? .wholePage : isPrecise ? .precise : .main
    }
}

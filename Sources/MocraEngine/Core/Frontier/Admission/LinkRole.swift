/// Which of a run's rules for links apply to a request.
package enum LinkRole: UInt8, Sendable {
    /// A seed, or a list of pages such as a sitemap. The URL patterns do not apply.
    case seed
    /// All rules apply.
    case link
    /// As `link`, but `frontier.one_hop` takes it beyond the scope.
    case siteLink
    /// An asset, a checked link or a hop. The scope, the depth limit and the include patterns do not apply.
    case beyondScope
    /// A request that carries an item or a list's input, or a seed of a step that reaches beyond the scope.
    /// No rule applies.
    case carrier

    package var keepsToScope: Bool { self != .beyondScope && self != .carrier }
    var obeysPatterns: Bool { self != .seed && self != .carrier }
}

import MocraFastPath

/// Notices links that each choose something in the session, and then redirect to one result page. That page
/// is fetched once, like the target of any link.
struct SharedRedirects {
    private static let targetsMax: Int = 1_024

    /// The first link that led to each target.
    private var sources: [URLFingerprint: URLFingerprint] = [:]

    /// Records a redirect, and returns whether another link has led to the same target.
    mutating func add(_ source: WebURL, to target: WebURL) -> Bool {
        if let first = sources[target.fingerprint] { return first != source.fingerprint }
        if sources.count >= Self.targetsMax { sources.removeAll() }
        sources[target.fingerprint] = source.fingerprint
        return false
    }
}

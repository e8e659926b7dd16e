import MocraFastPath
import Synchronization

/// Finds the sites that serve the same pages with and without `www`, or over HTTP and HTTPS, and sends their
/// links to one origin.
///
/// The proof is equal bodies at several equal paths, and no unequal ones. Canonical links only choose the
/// name that stays, because many of them are wrong. Of two schemes, HTTPS stays.
///
/// Isolation: any thread.
package final class Mirrors: Sendable {
    package struct Verdict: Sendable {
        /// A hash of the name without `www`, the scheme and the port. For schemes, it is `schemesKey`, and
        /// `keepsWWW` is true.
        let site: UInt64
        let keepsWWW: Bool
    }

    private struct Site: Sendable {
        static let matchesNeeded: UInt8 = 4

        /// Pages that only one name has served so far.
        var samples: [(target: UInt32, body: UInt64, hasWWW: Bool)] = []
        /// The pages that were hashed, without and with `www`.
        var counts: [2 of UInt8] = [0, 0]
        var matches: UInt8 = 0
        var isDistinct: Bool = false
        /// Set once it is proven: whether the name with `www` stays.
        var keepsWWW: Bool?

        func wantsSample(hasWWW: Bool) -> Bool {
            let (own, other) = hasWWW ? (counts[1], counts[0]) : (counts[0], counts[1])
            return !isDistinct && keepsWWW == nil && own < (other > 0 ? 32 : 6)
        }

        /// Returns whether this page completes the proof.
        mutating func add(target: UInt32, body: UInt64, hasWWW: Bool, prefersWWW: Bool) -> Bool {
            guard wantsSample(hasWWW: hasWWW) else { return false }
            counts[hasWWW ? 1 : 0] += 1
            guard let twin = samples.firstIndex(where: { $0.target == target && $0.hasWWW != hasWWW }) else {
                samples.append((target, body, hasWWW))
                return false
            }
            if samples.remove(at: twin).body == body { matches += 1 } else { isDistinct = true }
            if matches == Self.matchesNeeded { keepsWWW = prefersWWW }
            if isDistinct || keepsWWW != nil { samples = [] }
            return keepsWWW != nil
        }
    }

    private let sites: SharedRecentTable<Site> = SharedRecentTable(generationMax: 1 << 15)
    private let hasProof: Atomic<Bool> = Atomic(false)

    /// Compares a page with the same path under the site's other name. Returns both names if this page
    /// completes the proof, and otherwise nil.
    package func compare(_ page: borrowing Response) -> (mirror: String, original: String, verdict: Verdict)?
    {
        let (key, hasWWW) = Self.site(of: page.url)
        guard sites[key]?.wantsSample(hasWWW: hasWWW) ?? true else { return nil }
        let (body, target) = (Self.hash(of: page), Self.target(of: page.url))
        let canonical = page.scan.summary.canonical.flatMap { try? WebURL($0) }.map { Self.site(of: $0) }
        let prefersWWW = canonical?.key != key || canonical?.hasWWW == true
        let isProven = sites.update(key, default: Site()) {
            $0.add(target: target, body: body, hasWWW: hasWWW, prefersWWW: prefersWWW)
        }
        guard isProven else { return nil }
        hasProof.store(true, ordering: .relaxed)
        let bare = String(page.url.host.dropFirst(hasWWW ? 4 : 0))
        let verdict = Verdict(site: key, keepsWWW: prefersWWW)
        return prefersWWW ? (bare, "www." + bare, verdict) : ("www." + bare, bare, verdict)
    }

    /// Compares a page with the sample of the same path under the other scheme, if `compare` has kept one.
    /// Returns the verdict if this page completes the proof.
    package func compareSchemes(_ page: borrowing Response) -> Verdict? {
        let url = page.url
        let (twin, hasWWW) = Self.site(of: url, port: url.isSecure ? 80 : 443, isSecure: !url.isSecure)
        guard url.port == nil, let samples = sites[twin]?.samples, case let target = Self.target(of: url),
            let sample = samples.first(where: { $0.target == target && $0.hasWWW == hasWWW })
        else { return nil }
        let (isEqual, key) = (sample.body == Self.hash(of: page), Self.schemesKey(of: url))
        let isProven = sites.update(key, default: Site()) { site in
            guard !site.isDistinct, site.keepsWWW == nil else { return false }
            if isEqual { site.matches += 1 } else { site.isDistinct = true }
            if site.matches == Site.matchesNeeded { site.keepsWWW = true }
            return site.keepsWWW != nil
        }
        guard isProven else { return nil }
        hasProof.store(true, ordering: .relaxed)
        return Verdict(site: key, keepsWWW: true)
    }

    func restore(_ verdict: Verdict) {
        sites.update(verdict.site, default: Site()) { $0 = Site(keepsWWW: verdict.keepsWWW) }
        hasProof.store(true, ordering: .relaxed)
    }

    /// The same URL under the name that stays; nil unless its host is a mirror. It must have no credentials.
    func original(of url: WebURL) -> WebURL? {
        guard hasProof.load(ordering: .relaxed) else { return nil }
        let named = originalName(of: url)
        let url = named ?? url
        guard !url.isSecure, url.port == nil, sites[Self.schemesKey(of: url)]?.keepsWWW != nil,
            let secure = try? WebURL("https" + url.href.dropFirst(url.scheme.count))
        else { return named }
        return originalName(of: secure) ?? secure
    }

    private func originalName(of url: WebURL) -> WebURL? {
        let (key, hasWWW) = Self.site(of: url)
        guard sites[key]?.keepsWWW == !hasWWW else { return nil }
        let rest = url.href.dropFirst(url.scheme.count + 3)
        return try? WebURL("\(url.scheme)://" + (hasWWW ? String(rest.dropFirst(4)) : "www." + rest))
    }

    private static func site(of url: WebURL) -> (key: UInt64, hasWWW: Bool) {
        site(of: url, port: UInt64(url.effectivePort), isSecure: url.isSecure)
    }

    /// It differs from the keys of names, because no origin has the port 0.
    private static func schemesKey(of url: WebURL) -> UInt64 { url.hostHash }

    private static func target(of url: WebURL) -> UInt32 {
        UInt32(truncatingIfNeeded: url.stableHash(of: url.targetRange))
    }

    private static func hash(of page: borrowing Response) -> UInt64 {
        page.withBody { body in
            unsafe body.withUnsafeBytes { unsafe URLFingerprint($0.bindMemory(to: UInt8.self).span).low }
        }
    }

    private static func site(of url: WebURL, port: UInt64, isSecure: Bool) -> (key: UInt64, hasWWW: Bool) {
        let hasWWW = url.hasWWW
        let origin = port << 1 | (isSecure ? 1 : 0)
        return (url.stableHash(of: url.hostRange.dropFirst(hasWWW ? 4 : 0)) ^ origin, hasWWW)
    }
}

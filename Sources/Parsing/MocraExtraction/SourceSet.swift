/// The image candidates of a `srcset` attribute. Source: HTML Standard, section 4.8.4.3.10.
struct SourceSet {
    private struct Candidate {
        var url: Substring
        /// The width or pixel density; nil without a valid descriptor.
        var size: Double?
        var hasDescriptor: Bool
    }

    private var candidates: [Candidate] = []

    init(_ text: String) {
        var rest = text.utf8[...]
        let comma = UInt8(ascii: ",")
        while true {
            rest = rest.drop { ASCII.isWhitespace($0) || $0 == comma }
            var url = rest.prefix { !ASCII.isWhitespace($0) }
            guard !url.isEmpty else { return }
            rest = rest[url.endIndex...]
            // A URL may contain commas, but one at its end ends the candidate.
            let descriptor = rest.prefix { url.last != comma && $0 != comma }
            rest = rest[descriptor.endIndex...]
            while url.last == comma { url = url.dropLast() }
            let first = descriptor.drop(while: ASCII.isWhitespace).prefix { !ASCII.isWhitespace($0) }
            let hasUnit = first.last == UInt8(ascii: "w") || first.last == UInt8(ascii: "x")
            let size = hasUnit ? Double(Substring(first.dropLast())) : nil
            candidates.append(Candidate(url: Substring(url), size: size, hasDescriptor: !first.isEmpty))
        }
    }

    var urls: [String] { candidates.map { String($0.url) } }

    /// The URL of the largest candidate that is not an inline placeholder.
    var largest: String? {
        candidates.filter { !$0.url.hasPrefix("data:") }.max { $0.size ?? 1 < $1.size ?? 1 }.map {
            String($0.url)
        }
    }

    /// Whether the syntax alone shows a source set, for text that is not from a `srcset` attribute.
    var isUnmistakable: Bool {
        candidates.count > 1 && candidates.contains { $0.size != nil }
            && candidates.allSatisfy { $0.size != nil || !$0.hasDescriptor }
    }
}

extension String {
    /// The largest candidate if this is unmistakably a source set; otherwise the text itself.
    package var asLink: String {
        guard utf8.contains(UInt8(ascii: ",")) else { return self }
        let set = SourceSet(self)
        return set.isUnmistakable ? set.largest ?? self : self
    }
}

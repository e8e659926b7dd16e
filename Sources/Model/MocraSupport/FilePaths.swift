// Helpers for resolving and validating file paths.

import Glibc

package enum FilePaths {
    /// The absolute path with symbolic links resolved; nil if it does not exist.
    package static func resolved(_ path: String) -> String? {
        guard let resolved = unsafe realpath(path, nil) else { return nil }
        defer { unsafe free(resolved) }
        return unsafe String(cString: resolved)
    }

    /// The scheme of a URL such as `s3://bucket/key`; nil for a path.
    package static func urlScheme(of text: String) -> String? {
        let scheme = text.prefix { $0.isASCII && ($0.isLetter || $0.isNumber || "+-.".contains($0)) }
        let isURL = scheme.first?.isLetter == true && text[scheme.endIndex...].hasPrefix("://")
        return isURL ? scheme.lowercased() : nil
    }

    /// Why the text cannot be used as a local path, or nil. As a path, `s3://x` names a directory `s3:`.
    package static func refusal(of text: String) -> String? {
        urlScheme(of: text).map { "unsupported URL scheme \($0.debugDescription), accepted: a local path" }
    }

    /// The parent directory of a path; "." if the path has no slash.
    package static func folder(of path: String) -> String {
        guard let slash = path.lastIndex(of: "/") else { return "." }
        return slash == path.startIndex ? "/" : String(path[..<slash])
    }
}

// The Netscape cookies.txt format, as curl, wget and browser extensions write it.

import MocraFastPath

/// What is wrong with a cookies.txt.
public struct CookieFileError: Error, Sendable, Equatable, CustomStringConvertible {
    /// The line number, from 1.
    public var line: Int
    public var reason: String

    public var description: String { "line \(line): \(reason)" }
}

/// Reads and writes cookies.txt.
///
/// Each line has seven tab-separated fields: domain, include-subdomains flag, path, Secure flag, expiry
/// (seconds since 1970, or 0 for a session cookie), name and value. Some exporters leave out a session
/// cookie's expiry. Lines that start with `#` are comments, unless they start with `#HttpOnly_`.
public enum CookieFile {
    private static let httpOnly = "#HttpOnly_"

    /// Parses a file's cookies, including expired ones.
    ///
    /// - Errors: `CookieFileError` for the first line that is malformed or holds an invalid cookie.
    public static func cookies(in text: String) throws(CookieFileError) -> [Cookie] {
        var cookies: [Cookie] = []
        for line in TextFile.lines(of: Array(text.utf8)) {
            if let cookie = try cookie(on: line) { cookies.append(cookie) }
        }
        return cookies
    }

    /// Nil for a blank line or a comment.
    static func cookie(on line: TextFile.Line) throws(CookieFileError) -> Cookie? {
        let text = line.text.drop(while: \.isWhitespace)
        let isHTTPOnly = text.hasPrefix(httpOnly)
        guard isHTTPOnly || !line.isBlankOrComment else { return nil }
        guard line.isUnicode else {
            throw CookieFileError(line: line.number, reason: TextFile.encodingProblem)
        }
        guard let fields = fields(text.dropFirst(isHTTPOnly ? httpOnly.count : 0)) else {
            throw CookieFileError(
                line: line.number, reason: "expected the seven fields of a cookies.txt, separated by tabs")
        }
        var cookie = normalized(
            Cookie(
                String(fields[5]), String(fields[6]), domain: String(fields[0]),
                includesSubdomains: fields[1].uppercased() == "TRUE", path: String(fields[2]),
                isSecure: fields[3].uppercased() == "TRUE", expiresAt: expiry(fields[4])))
        if let fault = cookie.fault {
            throw CookieFileError(line: line.number, reason: "invalid cookie: \(fault)")
        }
        cookie.isHTTPOnly = isHTTPOnly
        return cookie
    }

    private static func fields(_ line: Substring) -> [Substring]? {
        // The value may have tabs of its own.
        var fields = line.split(separator: "\t", maxSplits: 6, omittingEmptySubsequences: false)
        if fields.count == 1 {
            // Editors and terminals turn tabs into spaces. An empty field would shift the others.
            fields = line.split(separator: " ", maxSplits: 6)
            guard fields.count > 5 else { return nil }
            if Double(fields[4]) == nil {
                guard ["TRUE", "FALSE"].contains(fields[3].uppercased()), fields.count == 6 else {
                    return nil
                }
            }
        }
        // In a short line, a fifth field that is no time is the name.
        if fields.count == 5 || fields.count == 6, case let fifth = fields[4].trimmed, !fifth.isEmpty,
            Double(fifth)?.isFinite != true
        {
            fields.insert("", at: 4)
        }
        if fields.count == 6 { fields.append("") }
        let isPadding = { (character: Character) in character == " " || character == "\t" }
        guard fields.count == 7, fields[0].first != "\"" else { return nil }
        return fields.map { field in
            var field = field.drop(while: isPadding)
            while field.last.map(isPadding) == true { field.removeLast() }
            return field
        }
    }

    /// Parses seconds since 1970, perhaps with a fraction or exponent. Session cookies have 0, -1 or nothing.
    static func expiry(_ text: Substring) -> WallClockInstant? {
        guard let number = Double(text), number >= 1 else { return nil }
        let seconds = Int64(text) ?? Int64(min(number, 1e18))
        return WallClockInstant(milliseconds: min(seconds, .max / 1_000) * 1_000)
    }

    /// Converts an exported domain and path to the form that the jar uses.
    static func normalized(_ cookie: Cookie) -> Cookie {
        var cookie = cookie
        if !cookie.path.hasPrefix("/") { cookie.path = "/" }
        if cookie.domain.hasPrefix(".") {
            cookie.domain.removeFirst()
            cookie.includesSubdomains = true
        }
        // wget appends the port, and curl writes IPv6 addresses without brackets.
        let url = (try? WebURL("http://\(cookie.domain)/")) ?? (try? WebURL("http://[\(cookie.domain)]/"))
        guard let url, url.requestTarget == "/", !url.hasCredentials else { return cookie }
        // Python appends .local to localhost.
        cookie.domain = url.host == "localhost.local" ? "localhost" : String(url.host)
        if url.host == "localhost" || url.host.first == "[" || InternetAddress(cookie.domain) != nil {
            cookie.includesSubdomains = false
        }
        return cookie
    }

    /// Formats the cookies as a cookies.txt file.
    public static func text(of cookies: [Cookie]) -> String {
        var text = "# Netscape HTTP Cookie File\n"
        for cookie in cookies {
            if cookie.isHTTPOnly { text += httpOnly }
            if cookie.includesSubdomains { text += "." }
            text += cookie.domain
            text += cookie.includesSubdomains ? "\tTRUE\t" : "\tFALSE\t"
            text += cookie.path
            text += cookie.isSecure ? "\tTRUE\t" : "\tFALSE\t"
            // An expiry of 0 would make it a session cookie.
            text += "\(cookie.expiresAt.map { max(1, $0.milliseconds / 1_000) } ?? 0)"
            text += "\t\(cookie.name)\t\(cookie.value)\n"
        }
        return text
    }
}

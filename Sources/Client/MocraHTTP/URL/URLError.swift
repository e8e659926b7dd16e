/// Why a string could not be parsed as a `WebURL`.
///
/// Associated strings are excerpts of at most 256 bytes of untrusted input. Escape them before display;
/// `description` already does.
public enum URLError: Error, Sendable, Equatable {
    /// The input is empty after trimming, and there is no base URL.
    case empty
    /// A scheme other than http and https, such as `mailto`, given in lower case.
    case unsupportedScheme(String)
    /// A relative reference without a base to resolve it against.
    case missingScheme
    /// No host, or one with forbidden characters, a broken IPv6 literal or an impossible IPv4 number.
    case invalidHost(String)
    /// A port that is not a number between 0 and 65535.
    case invalidPort(String)
    /// The text, or the URL it serialises to, is over `WebURL.lengthBytesMax`.
    case tooLong
    /// A non-ASCII host that UTS #46 cannot convert to ASCII, and the reason.
    case internationalHost(String, IDNAFault)
}

extension URLError: CustomStringConvertible {
    /// A one-line description of the error and how to fix it.
    public var description: String {
        switch self {
        case .empty:
            "the URL is empty: give an address such as https://example.org/"
        case .unsupportedScheme(let scheme):
            "the URL scheme \(Self.quoted(scheme)) is not supported: only http and https can be fetched"
        case .missingScheme:
            "the URL has no scheme and no page to be relative to: start it with https:// or http://"
        case .invalidHost(let host):
            host.isEmpty
                ? "the URL has no host: write one after the scheme, such as https://example.org/"
                : "the URL's host \(Self.quoted(host)) is not a valid name or address: check its spelling"
        case .invalidPort(let port):
            "the URL's port \(Self.quoted(port)) is not a number between 0 and 65535"
        case .tooLong:
            "the URL is longer than \(WebURL.lengthBytesMax) bytes: shorten it"
        case .internationalHost(let host, let fault):
            "the URL's host \(Self.quoted(host)) \(fault): check its spelling"
        }
    }

    /// The text in double quotes with everything that could move a terminal's cursor escaped.
    private static func quoted(_ text: String) -> String {
        var result = "\""
        for scalar in text.unicodeScalars {
            switch scalar.properties.generalCategory {
            case .control, .format, .surrogate, .unassigned, .privateUse, .lineSeparator, .paragraphSeparator:
                result += "\\u{" + String(scalar.value, radix: 16) + "}"
            default:
                if scalar == "\"" || scalar == "\\" { result += "\\" }
                result.unicodeScalars.append(scalar)
            }
        }
        return result + "\""
    }
}

/// A name for ``URLError`` that is not ambiguous beside Foundation's.
public typealias WebURLError = URLError

extension WebURL {
    /// The sort-friendly form (SURT): `https://www.example.com:8443/a?b#c` is `com,example,www:8443)/a?b`.
    ///
    /// Host labels are reversed and joined by commas, so a domain's hosts sort together. Every URL under
    /// `example.com` starts with `com,example)`, `com,example:` or `com,example,`. An IP address is not
    /// reversed (`127.0.0.1)/`, `[::1])/`).
    ///
    /// The scheme, credentials, fragment and a trailing dot are dropped, so the URL cannot be recovered. The
    /// path and query are copied from `href`, so canonicalise first.
    ///
    /// Complexity: O(n), one allocation.
    public var sortForm: String {
        let bytes = href.utf8.span
        let start = Int(layout.hostStart)
        var end = Int(layout.hostEnd)
        let rest = end..<Int(layout.queryEnd)
        let isAddress = hostIsAddress
        if !isAddress, end - start > 1, bytes[end - 1] == UInt8(ascii: ".") { end -= 1 }
        return unsafe String(unsafeUninitializedCapacity: rest.upperBound - start + 1) { buffer in
            var output = unsafe OutputSpan(buffer: buffer, initializedCount: 0)
            if isAddress {
                output.append(bytes, start..<end)
            } else {
                Self.appendReversed(bytes, start..<end, to: &output)
            }
            output.append(bytes, rest.lowerBound..<Int(layout.pathStart))
            output.append(UInt8(ascii: ")"))
            output.append(bytes, Int(layout.pathStart)..<rest.upperBound)
            return unsafe output.finalize(for: buffer)
        }
    }

    /// Whether the host is an IPv4 or IPv6 address: a serialised name never ends in a number.
    public var hostIsAddress: Bool {
        let bytes = href.utf8.span
        if bytes[Int(layout.hostStart)] == UInt8(ascii: "[") { return true }
        return bytes[Int(layout.hostEnd) - 1].isASCIIDigit
            && URLParser.ipv4Address(bytes.extracting(Int(layout.hostStart)..<Int(layout.hostEnd))) != .name
    }

    private static func appendReversed(
        _ bytes: Span<UInt8>, _ range: Range<Int>, to output: inout OutputSpan<UInt8>
    ) {
        var end = range.upperBound
        while true {
            var start = end
            while start > range.lowerBound, bytes[start - 1] != UInt8(ascii: ".") { start -= 1 }
            output.append(bytes, start..<end)
            guard start > range.lowerBound else { return }
            output.append(UInt8(ascii: ","))
            end = start - 1
        }
    }
}

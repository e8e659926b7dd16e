import MocraFastPath

extension SinkContext {
    private static let accountBytesMax: Int = 100

    /// What `{account}` expands to: one path segment, which differs for each account. It is `-` without one.
    ///
    /// Callers choose account names, so anything but letters, digits, `_`, and an inner `-` or `.` is
    /// percent-encoded. A long name is shortened, and ends in its hash.
    package var accountSegment: String {
        let bytes = Array(account.utf8)
        let segment =
            PercentEncoding.encoded(bytes.prefix(1), marks: "_")
            + PercentEncoding.encoded(bytes.dropFirst(), marks: "_-.")
        guard segment.utf8.count > Self.accountBytesMax else { return segment.isEmpty ? "-" : segment }
        return "\(segment.prefix(32))~\(ContentHash(of: bytes.span))"
    }
}

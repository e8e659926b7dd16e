/// The compression of a file.
///
/// Each commit ends a member of gzip or a frame of zstd, so a file can be truncated there and continued;
/// `zcat`, `zstdcat` and all libraries read the whole as one.
public enum OutputCompression: String, Sendable, CaseIterable {
    case none
    case gzip
    case zstd

    /// The compression that a path's extension selects: `.gz`, `.zst`, or none.
    public init(path: String) {
        let name = path.lowercased()
        self = Self.allCases.first { !$0.suffix.isEmpty && name.hasSuffix($0.suffix) } ?? .none
    }

    /// The file extension, including its dot; empty for `none`.
    package var suffix: String {
        switch self {
        case .none: ""
        case .gzip: ".gz"
        case .zstd: ".zst"
        }
    }
}

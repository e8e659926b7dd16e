// How an output is packed, and what its name says of that. Must not know how packing is done.

/// How a file is packed.
///
/// Each commit ends a member of gzip or a frame of zstd, so a file can be cut there and goes on; `zcat`,
/// `zstdcat` and all libraries read the whole as one.
public enum OutputCompression: String, Sendable, CaseIterable {
    case none
    case gzip
    case zstd

    /// What the end of a name asks for: `.gz`, `.zst`, or anything else for none.
    public init(path: String) {
        let name = path.lowercased()
        self = Self.allCases.first { !$0.suffix.isEmpty && name.hasSuffix($0.suffix) } ?? .none
    }

    /// With its dot; empty for none.
    package var suffix: String {
        switch self {
        case .none: ""
        case .gzip: ".gz"
        case .zstd: ".zst"
        }
    }
}

/// A pause for lack of disk space. Fetches in flight were finished and committed, and the run resumes by
/// itself.
public struct IntakePause: Sendable, Equatable {
    /// A path on the full disk.
    public var path: String
    /// The current free space. Units: bytes.
    public var freeBytes: Int
    /// The free space at which the run resumes. Units: bytes.
    public var neededBytes: Int

    public init(path: String, freeBytes: Int, neededBytes: Int) {
        self.path = path
        self.freeBytes = freeBytes
        self.neededBytes = neededBytes
    }
}

extension IntakePause: CustomStringConvertible {
    /// One line with the cause and the remedy.
    public var description: String {
        "the disk of \(path) has only \(HumanText.bytes(freeBytes)) free: the crawl is paused until there"
            + " are \(HumanText.bytes(neededBytes)); free some space and it resumes automatically"
    }
}

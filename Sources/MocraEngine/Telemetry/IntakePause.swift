// What there is to say while a run takes nothing new, since its disk is nearly full.
// Must not know a disk: the numbers come from whoever looked.

/// A run that waits for room on its disk. What was under way is finished and kept; it goes on by itself.
public struct IntakePause: Sendable, Equatable {
    /// On the disk that fills.
    public var path: String
    /// What is free now. Units: bytes.
    public var freeBytes: Int
    /// With so much free the run goes on. Units: bytes.
    public var neededBytes: Int

    public init(path: String, freeBytes: Int, neededBytes: Int) {
        self.path = path
        self.freeBytes = freeBytes
        self.neededBytes = neededBytes
    }
}

extension IntakePause: CustomStringConvertible {
    /// One line: what happened, and what to do.
    public var description: String {
        "the disk of \(path) has only \(HumanText.bytes(freeBytes)) free: the crawl is paused until there"
            + " are \(HumanText.bytes(neededBytes)); free some space and it resumes automatically"
    }
}

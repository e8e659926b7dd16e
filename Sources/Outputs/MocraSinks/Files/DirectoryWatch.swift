internal import Glibc
internal import Synchronization

/// Notices that a directory is gone after `FileWriter` has put a file there during this watch's lifetime.
///
/// Isolation: any thread.
package final class DirectoryWatch: Sendable {
    private enum State: Sendable { case unused, filled, lost }

    /// By directory and watch.
    private static let states = Mutex<[String: [ObjectIdentifier: State]]>([:])

    package let directory: String

    package init(_ directory: String) {
        self.directory = directory
        let id = ObjectIdentifier(self)
        Self.states.withLock { $0[directory, default: [:]][id] = State.unused }
    }

    deinit {
        let (id, path) = (ObjectIdentifier(self), directory)
        Self.states.withLock { all in
            all[path]?[id] = nil
            if all[path]?.isEmpty == true { all[path] = nil }
        }
    }

    /// Whether a file has been put there.
    package var hasFiles: Bool {
        Self.states.withLock { $0[directory]?[ObjectIdentifier(self)] != State.unused }
    }

    /// What the checks so far have found.
    package var hasLostFiles: Bool {
        Self.states.withLock { $0[directory]?[ObjectIdentifier(self)] == State.lost }
    }

    /// Call it before creating the directory, and after the last file.
    package static func check(_ directory: String) {
        let isFilled: Bool = states.withLock { $0[directory]?.values.contains(State.filled) ?? false }
        guard isFilled else { return }
        let result = unsafe access(directory, F_OK)
        if result != 0, errno == ENOENT { change(directory, from: .filled, to: .lost) }
    }

    static func noteFile(in directory: String) { change(directory, from: .unused, to: .filled) }

    private static func change(_ directory: String, from old: State, to new: State) {
        states.withLock { all in
            for (id, state) in all[directory] ?? [:] where state == old { all[directory]?[id] = new }
        }
    }
}

internal import Dispatch
internal import Glibc

/// Where a replay reads one archive.
package struct ArchiveSource: Sendable {
    /// How rows and messages name it.
    package let name: String
    /// A local file or pipe, `-` for standard input, or the URL that an object was listed under.
    package let path: String
    private let key: String?

    package init(path: String, name: String? = nil) {
        self.name = name ?? path
        self.path = path
        key = nil
    }

    /// An object that is read while it downloads.
    package init(url: String, key: String) {
        name = RemoteFiles.place(of: url, key: key)
        path = url
        self.key = key
    }

    /// Whether it can be read only once, and from its start.
    package var isStream: Bool {
        guard key == nil, path != "-" else { return true }
        var status = stat()
        return unsafe stat(path, &status) == 0 && [S_IFIFO, S_IFCHR].contains(status.st_mode & S_IFMT)
    }

    /// Starts to read it.
    package func open() throws(WARCError) -> Input {
        if path == "-" { return Input(descriptor: STDIN_FILENO) }
        guard let key, let store = RemoteFiles.store(for: path) else { return Input(descriptor: nil) }
        var ends: [Int32] = [0, 0]
        guard unsafe pipe(&ends) == 0 else {
            throw .cannotRead(path: name, reason: JSONLinesFile.reason(errno))
        }
        for end in ends { _ = fcntl(end, F_SETFD, FD_CLOEXEC) }
        let (failure, writeEnd) = (CallbackSlot<RemoteFileError>(), ends[1])
        let input = Input(descriptor: ends[0], failure: failure)
        DispatchQueue(label: "mocra-download").async { [path] in
            guard let pipe = try? FileDescriptor(owning: writeEnd) else { return }
            // The reader finds the end of the pipe only after the failure is known.
            defer { withExtendedLifetime(pipe) {} }
            do throws(RemoteFileError) {
                try store.stream(path, key: key, to: pipe)
            } catch {
                failure.callback = error
            }
        }
        return input
    }

    /// An open source. Dropping it ends its download.
    package final class Input {
        /// Nil if the reader opens the path itself.
        let descriptor: Int32?
        private let failure: CallbackSlot<RemoteFileError>?

        fileprivate init(descriptor: Int32?, failure: CallbackSlot<RemoteFileError>? = nil) {
            self.descriptor = descriptor
            self.failure = failure
        }

        deinit {
            if failure != nil, let descriptor { close(descriptor) }
        }

        /// Why the download ended early. Valid once the reader has reached the end.
        package var downloadError: RemoteFileError? { failure?.callback }
    }
}

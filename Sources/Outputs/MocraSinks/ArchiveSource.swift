internal import Dispatch
internal import Glibc

/// Where a replay reads one archive.
package struct ArchiveSource: Sendable {
    /// Writes the archive to a pipe. Blocks.
    package typealias Producer = @Sendable (FileDescriptor) throws(RemoteFileError) -> Void

    /// How rows and messages name it.
    package let name: String
    /// A local file or pipe, or `-` for standard input. It is the name if there is a producer.
    package let path: String
    private let producer: Producer?

    package init(path: String, name: String? = nil) {
        self.name = name ?? path
        self.path = path
        producer = nil
    }

    /// An archive that is read while it is downloaded or extracted.
    package init(name: String, producer: @escaping Producer) {
        self.name = name
        path = name
        self.producer = producer
    }

    /// Whether it can be read only once, and from its start.
    package var isStream: Bool {
        guard producer == nil, path != "-" else { return true }
        var status = stat()
        return unsafe stat(path, &status) == 0 && [S_IFIFO, S_IFCHR].contains(status.st_mode & S_IFMT)
    }

    /// Starts to read it.
    package func open() throws(WARCError) -> Input {
        if path == "-" { return Input(descriptor: STDIN_FILENO) }
        guard let producer else { return Input(descriptor: nil) }
        var ends: [Int32] = [0, 0]
        guard unsafe pipe(&ends) == 0 else {
            throw .cannotRead(path: name, reason: JSONLinesFile.reason(errno))
        }
        for end in ends { _ = fcntl(end, F_SETFD, FD_CLOEXEC) }
        let (failure, writeEnd) = (CallbackSlot<RemoteFileError>(), ends[1])
        let input = Input(descriptor: ends[0], failure: failure)
        DispatchQueue(label: "mocra-download").async {
            guard let pipe = try? FileDescriptor(owning: writeEnd) else { return }
            // The reader finds the end of the pipe only after the failure is known.
            defer { withExtendedLifetime(pipe) {} }
            do throws(RemoteFileError) {
                try producer(pipe)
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

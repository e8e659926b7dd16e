internal import Glibc
package import MocraFastPath
internal import Synchronization

/// An object store that holds files under URLs.
package protocol RemoteFileStore: Sendable {
    /// Why the URL is invalid, or nil.
    func refusal(of url: String) -> String?

    /// Throws unless files can be written below the directory's URL. Blocks.
    func checkWritable(_ directory: String) throws(RemoteFileError)

    /// The keys below a URL that ends in a slash, or else the URL's own key. Blocks.
    func list(_ url: String) throws(RemoteFileError) -> [String]

    /// Writes the URL's object to a file, or that of a key from `list`. Blocks.
    func download(_ url: String, key: String?, to file: FileDescriptor, bytesMax: Int) throws(RemoteFileError)

    /// Throws unless the object of a key from `list` can be read. Blocks.
    func requireObject(_ url: String, key: String) throws(RemoteFileError)

    /// Writes the object of a key from `list` to a pipe, each byte once. Blocks.
    func stream(_ url: String, key: String, to pipe: FileDescriptor) throws(RemoteFileError)

    /// Uploads a complete file below a directory's URL.
    func save(
        _ file: FileDescriptor, size: Int, hash: ContentHash, as name: FileName, in directory: String,
        patience: UploadPatience?
    )
        async throws(SinkError) -> SavedFile
}

package struct RemoteFileError: Error, CustomStringConvertible {
    package let description: String
    /// Whether the same call may succeed later.
    package var isTransient: Bool = false

    package init(_ url: String, _ reason: String) { description = "\(RemoteFiles.place(of: url)): \(reason)" }
}

/// The object stores that the program links, by URL scheme.
package enum RemoteFiles {
    private static let stores = Mutex<[String: any RemoteFileStore]>([:])

    package static func register(_ store: any RemoteFileStore, scheme: String) {
        stores.withLock { $0[scheme] = store }
    }

    /// Nil for a path, and for a URL with an unknown scheme.
    package static func store(for url: String) -> (any RemoteFileStore)? {
        FilePaths.urlScheme(of: url).flatMap { scheme in stores.withLock { $0[scheme] } }
    }

    /// Why the text is neither a local path nor a store's URL, or nil.
    package static func refusal(of text: String) -> String? {
        guard let store = store(for: text) else { return FilePaths.refusal(of: text) }
        return store.refusal(of: text)
    }

    /// A URL as messages show it.
    package static func place(of url: String) -> String { Redaction.text(String(url.prefix { $0 != "?" })) }

    /// The same for the object of a key that `list` has returned for the URL.
    package static func place(of url: String, key: String) -> String {
        let parts = place(of: url).split(separator: "/", maxSplits: 3, omittingEmptySubsequences: false)
        return parts.prefix(3).joined(separator: "/") + "/" + key
    }

    /// Downloads an object to a file without a name. Nil if the text is not a store's URL. Blocks.
    package static func open(_ url: String, bytesMax: Int) throws(RemoteFileError) -> FileDescriptor? {
        guard let store = store(for: url) else { return nil }
        let file: FileDescriptor
        do throws(FileDescriptor.Failure) {
            file = try TemporaryFiles.unnamed()
        } catch {
            throw RemoteFileError(url, "cannot create a temporary file (\(error.reason)): set TMPDIR")
        }
        try store.download(url, key: nil, to: file, bytesMax: bytesMax)
        return file
    }

    /// Opens a seed list at a store's URL, or else at a path.
    package static func openList(at url: String, orPath path: String, bytesMax: Int) throws -> FileBytes {
        guard let copy = try open(url, bytesMax: bytesMax) else { return try FileBytes(path: path) }
        lseek(copy.number, 0, SEEK_SET)
        let descriptor = withExtendedLifetime(copy) { fcntl(copy.number, F_DUPFD_CLOEXEC, 0) }
        return FileBytes(descriptor: descriptor, name: place(of: url), closesDescriptor: true)
    }
}

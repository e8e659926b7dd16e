internal import Glibc
package import MocraEngine
internal import Synchronization

/// Finds WARC files in an object store.
package enum RemoteArchives {
    private static let copyCount: Atomic<Int> = Atomic(0)

    /// The objects of a URL, or nil for a path. A URL that ends in a slash stands for all WARC files below
    /// it.
    ///
    /// - Parameter copying: Whether to copy them to the temporary directory, for a replay that seeks in them.
    package static func sources(at url: String, copying: Bool) throws -> [ArchiveSource]? {
        guard let store = RemoteFiles.store(for: url) else { return nil }
        do {
            let isDirectory = url.prefix { $0 != "?" }.hasSuffix("/")
            let keys = try store.list(url).filter {
                !isDirectory || $0.hasSuffix(".warc") || $0.hasSuffix(".warc.gz")
            }
            guard !keys.isEmpty else { throw RemoteFileError(url, "no .warc or .warc.gz object found") }
            if !copying, !isDirectory { try store.requireObject(url, key: keys[0]) }
            guard copying else { return keys.map { ArchiveSource(url: url, key: $0) } }
            return try keys.map { key in
                let number = copyCount.add(1, ordering: .relaxed).newValue
                let path = "\(try TemporaryDirectory.path())/\(number)-\(fileName(key))"
                let file = try FileDescriptor(path, flags: O_WRONLY | O_CREAT | O_EXCL)
                try store.download(url, key: key, to: file, bytesMax: .max)
                return ArchiveSource(path: path, name: RemoteFiles.place(of: url, key: key))
            }
        } catch let error as RemoteFileError {
            throw ExitError(ExitError.wrongUse, "--warc \(error)")
        } catch let error as FileDescriptor.Failure {
            throw ExitError(ExitError.disk, "cannot create a temporary file (\(error.reason)): set TMPDIR")
        }
    }

    /// A safe file name made from the end of the key, so that messages about the copy identify its object.
    private static func fileName(_ key: String) -> String {
        String(
            key.suffix(120).map { $0.isASCII && ($0.isLetter || $0.isNumber || ".-".contains($0)) ? $0 : "_" }
        )
    }
}

internal import Glibc
internal import MocraEngine

/// Copies WARC files from an object store to the temporary directory, because a replay seeks in them.
package enum RemoteArchives {
    /// Replaces each URL with the path of its copy. A URL that ends in a slash stands for all WARC files
    /// below it.
    package static func localPaths(_ sources: [String]) throws -> [String] {
        var paths: [String] = []
        for source in sources {
            guard let store = RemoteFiles.store(for: source) else {
                paths.append(source)
                continue
            }
            do {
                let isDirectory = source.prefix { $0 != "?" }.hasSuffix("/")
                let keys = try store.list(source).filter {
                    !isDirectory || $0.hasSuffix(".warc") || $0.hasSuffix(".warc.gz")
                }
                guard !keys.isEmpty else {
                    throw RemoteFileError(source, "no .warc or .warc.gz object found")
                }
                for key in keys {
                    let path = "\(try TemporaryDirectory.path())/\(paths.count + 1)-\(fileName(key))"
                    let file = try FileDescriptor(path, flags: O_WRONLY | O_CREAT | O_EXCL)
                    try store.download(source, key: key, to: file, bytesMax: .max)
                    paths.append(path)
                }
            } catch let error as RemoteFileError {
                throw ExitError(ExitError.wrongUse, "--warc \(error)")
            } catch let error as FileDescriptor.Failure {
                throw ExitError(
                    ExitError.disk, "cannot create a temporary file (\(error.reason)): set TMPDIR")
            }
        }
        return paths
    }

    /// A safe file name made from the end of the key, so that messages about the copy identify its object.
    private static func fileName(_ key: String) -> String {
        String(
            key.suffix(120).map { $0.isASCII && ($0.isLetter || $0.isNumber || ".-".contains($0)) ? $0 : "_" }
        )
    }
}

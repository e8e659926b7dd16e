internal import Foundation
internal import Glibc
package import MocraEngine

/// Finds the archives that `--warc` names: files, and those in directories, object stores and WACZ packages.
package struct ReplayInputs {
    private static let suffixes: [String] =
        [".warc", ".wet"].flatMap { [$0, $0 + ".gz", $0 + ".zst"] } + [packageSuffix]
    private static let packageSuffix: String = ".wacz"
    private static let wanted: String = "no .warc, .warc.gz, .warc.zst, .wet or .wacz"

    package private(set) var sources: [ArchiveSource] = []
    /// The local files that are read, which no output may replace.
    package private(set) var paths: [String] = []
    /// The files of directories that are not named like archives.
    package private(set) var skipped: [String] = []
    /// Why packages could not be read to their end.
    package private(set) var problems: [String] = []
    /// Whether the replay reads each archive once. Otherwise it seeks, and needs them as local files.
    private let isOnePass: Bool
    private var copyCount: Int = 0

    package init(_ places: [String], isOnePass: Bool) throws {
        self.isOnePass = isOnePass
        do {
            for place in places {
                if let store = RemoteFiles.store(for: place) {
                    try addObjects(at: place, in: store)
                } else {
                    for path in try files(at: place) {
                        paths.append(path)
                        try add(ArchiveSource(path: path))
                    }
                }
            }
        } catch let error as RemoteFileError {
            throw ExitError(ExitError.wrongUse, "--warc \(error)")
        } catch let error as FileDescriptor.Failure {
            throw ExitError(ExitError.disk, "cannot create a temporary file (\(error.reason)): set TMPDIR")
        }
    }

    private static func isArchive(_ name: String) -> Bool {
        suffixes.contains(where: name.lowercased().hasSuffix)
    }
    private static func isPackage(_ name: String) -> Bool { name.lowercased().hasSuffix(packageSuffix) }

    /// The path itself, or for a directory the archives below it, in the order of their paths.
    private mutating func files(at path: String) throws -> [String] {
        let directory = path.hasSuffix("/") ? path : path + "/"
        func isDirectory(_ path: String) -> Bool { FileManager.default.fileExists(atPath: path + "/.") }
        guard !path.isEmpty, isDirectory(path) else { return [path] }
        guard let names = try? FileManager.default.subpathsOfDirectory(atPath: directory + ".") else {
            throw ExitError(
                ExitError.wrongUse, "--warc \(path): cannot list all its files; check the permissions")
        }
        let all: [String] = names.sorted().map { directory + $0 }.filter { !isDirectory($0) }
        guard all.contains(where: Self.isArchive) else {
            throw ExitError(ExitError.wrongUse, "--warc \(path): \(Self.wanted) file found")
        }
        skipped += all.filter { !Self.isArchive($0) }
        return all.filter(Self.isArchive)
    }

    /// A URL that ends in a slash stands for all archives below it.
    private mutating func addObjects(at url: String, in store: any RemoteFileStore) throws {
        let isDirectory = url.prefix { $0 != "?" }.hasSuffix("/")
        let all = try store.list(url)
        let keys = isDirectory ? all.filter(Self.isArchive) : all
        guard !keys.isEmpty else { throw RemoteFileError(url, "\(Self.wanted) object found") }
        if isDirectory {
            skipped += all.filter { !Self.isArchive($0) && !$0.hasSuffix("/") }
                .map { RemoteFiles.place(of: url, key: $0) }
        } else if isOnePass {
            try store.requireObject(url, key: keys[0])
        }
        for key in keys {
            let name = RemoteFiles.place(of: url, key: key)
            guard !isOnePass || Self.isPackage(key) else {
                sources.append(
                    ArchiveSource(name: name) { pipe throws(RemoteFileError) in
                        try store.stream(url, key: key, to: pipe)
                    })
                continue
            }
            let (path, file) = try temporaryFile(for: key)
            try store.download(url, key: key, to: file, bytesMax: .max)
            try add(ArchiveSource(path: path, name: name))
        }
    }

    private mutating func add(_ source: ArchiveSource) throws {
        guard isOnePass || !source.isStream else {
            throw ExitError(ExitError.wrongUse, "--warc \(source.name) can be read only once: add --stream")
        }
        guard !source.isStream, WACZFile.isPackage(source.path) else { return sources.append(source) }
        let count = sources.count
        try addPackage(source, mayNest: true)
        guard sources.count == count else { return }
        throw ExitError(
            ExitError.wrongUse, "--warc " + (problems.last ?? "\(source.name): the ZIP file has no WARC file")
        )
    }

    /// - Parameter mayNest: A download of several crawls is a package of packages.
    private mutating func addPackage(_ source: ArchiveSource, mayNest: Bool) throws {
        do {
            let package = try WACZFile(path: source.path, name: source.name)
            var index = -1
            while let entry = try package.next() {
                index += 1
                // macOS adds a hidden file for each real one.
                guard Self.isArchive(entry), entry.split(separator: "/").last?.first != "." else { continue }
                let name = "\(source.name)#\(HumanText.printable(entry))"
                let isNested = mayNest && Self.isPackage(entry)
                guard !isOnePass || isNested else {
                    sources.append(Self.stream(of: index, in: source, named: name))
                    continue
                }
                let (path, file) = try temporaryFile(for: entry)
                let copy = ArchiveSource(path: path, name: name)
                // The records before a cut are usable.
                if !isNested { sources.append(copy) }
                try package.copy(to: file)
                if isNested { try addPackage(copy, mayNest: false) }
            }
        } catch let error as RemoteFileError {
            problems.append(error.description)
        }
    }

    private static func stream(of index: Int, in source: ArchiveSource, named name: String) -> ArchiveSource {
        ArchiveSource(name: name) { pipe throws(RemoteFileError) in
            let package = try WACZFile(path: source.path, name: source.name)
            for _ in 0...index { _ = try package.next() }
            try package.copy(to: pipe)
        }
    }

    /// Its name has the end of the original's, so that messages about the copy identify that.
    private mutating func temporaryFile(for original: String) throws -> (path: String, file: FileDescriptor) {
        copyCount += 1
        let name = String(
            original.suffix(120).map {
                $0.isASCII && ($0.isLetter || $0.isNumber || ".-".contains($0)) ? $0 : "_"
            })
        let path = "\(try TemporaryDirectory.path())/\(copyCount)-\(name)"
        return (path, try FileDescriptor(path, flags: O_WRONLY | O_CREAT | O_EXCL))
    }
}

import FoundationEssentials
import Glibc

/// The files of a rotated output, numbered from 1: `items-00001.jsonl.gz`, `items-00002.jsonl.gz`, ….
package struct NumberedFiles: Sendable {
    /// The directory with its trailing slash; empty for the working directory.
    private let folder: String
    private let stem: String
    /// The extensions that follow the number.
    private let suffix: String

    /// The number goes before the format and compression extensions, such as `.jsonl.gz`.
    package init(_ path: String) {
        let slash = path.lastIndex(of: "/")
        folder = slash.map { String(path[...$0]) } ?? ""
        let name = slash.map { path[path.index(after: $0)...] } ?? path[...]
        let packed = OutputCompression(path: path).suffix.count
        let format = name.dropLast(packed).lastIndex(of: ".")
        let end = format.flatMap { $0 > name.startIndex ? $0 : nil } ?? name.dropLast(packed).endIndex
        stem = name[..<end] + "-"
        suffix = String(name[end...])
    }

    package func path(_ number: Int) -> String {
        let digits = String(number)
        return path(tag: String(repeating: "0", count: max(0, 5 - digits.count)) + digits)
    }

    func name(_ number: Int) -> String { String(path(number).dropFirst(folder.count)) }

    /// The path with a text in place of the number.
    func path(tag: String) -> String { folder + stem + tag + suffix }

    /// A canonical name for the whole series, with `*` in place of the number.
    package var place: String {
        guard let resolved = FilePaths.resolved(folder.isEmpty ? "." : folder) else { return path(0) }
        return resolved + "/" + stem + "*" + suffix
    }

    /// The numbers for which there is a file, in order; none where the folder cannot be read.
    ///
    /// - Parameter ending: Text that follows each name, as in a temporary file.
    package func numbers(ending: String = "") -> [Int] {
        let names =
            (try? FileManager.default.contentsOfDirectory(atPath: folder.isEmpty ? "." : folder)) ?? []
        return names.compactMap { $0.hasSuffix(ending) ? number(String($0.dropLast(ending.count))) : nil }
            .sorted()
    }

    /// The number in a file name, if `path` would produce exactly that name.
    func number(_ name: String) -> Int? {
        guard name.hasPrefix(stem), name.hasSuffix(suffix) else { return nil }
        let digits = name.dropFirst(stem.count).dropLast(suffix.count)
        guard digits.count >= 5, digits.utf8.allSatisfy({ 48...57 ~= $0 }), let number = Int(digits),
            number > 0, path(number) == folder + name
        else { return nil }
        return number
    }

    /// Deletes the files numbered above `last`. Returns `errno` if a deletion fails.
    func remove(after last: Int) -> Int32? {
        for number in numbers() where number > last {
            guard unsafe unlink(path(number)) == 0 || errno == ENOENT else { return errno }
        }
        return nil
    }
}

import FoundationEssentials
import Glibc

/// A part of a rotated output that will never change again.
package struct FinishedPart: Sendable, Equatable {
    package let number: Int
    /// Responses for WARC. Nil if they are unknown.
    package let items: Int?
    package let bytes: Int

    package init(number: Int, items: Int?, bytes: Int) {
        self.number = number
        self.items = items
        self.bytes = bytes
    }
}

/// The list of a rotated output's finished parts, in a file beside them.
package struct PartManifest: Codable {
    struct Part: Codable {
        let key: String
        let items: Int?
        let bytes: Int
    }

    private var version: Int = 1
    let run: String
    private let format: String
    private let complete: Bool
    private let items: Int?
    private let bytes: Int
    private let parts: [Part]

    init(_ finished: [FinishedPart], in files: NumberedFiles, run: String, format: String, isComplete: Bool) {
        self.run = run
        self.format = format
        complete = isComplete
        parts = finished.map { Part(key: files.name($0.number), items: $0.items, bytes: $0.bytes) }
        items = finished.contains { $0.items == nil } ? nil : finished.compactMap(\.items).reduce(0, &+)
        bytes = finished.map(\.bytes).reduce(0, &+)
    }

    /// Nil if the output has no readable manifest.
    init?(of output: String) {
        for path in Self.paths(of: output) {
            guard let bytes = try? SmallFile.read(path, bytesMax: 1 << 30),
                let found = try? JSONDecoder().decode(Self.self, from: Data(bytes))
            else { continue }
            self = found
            return
        }
        return nil
    }

    /// Query engines skip files whose names begin with an underscore.
    package static func name(of output: some StringProtocol, isComplete: Bool) -> String {
        "_\(output).manifest\(isComplete ? "" : ".partial").json"
    }

    /// The manifest of an incomplete run, and that of a complete one.
    package static func paths(of output: String) -> [String] {
        let last = output.split(separator: "/").last ?? ""
        return [false, true].map { FilePaths.folder(of: output) + "/" + name(of: last, isComplete: $0) }
    }

    /// The pause between two versions of a manifest, which keeps their cost in proportion to the crawl.
    package static func pauseMs(parts: Int) -> Int { parts < 100 ? 0 : parts }

    func finishedParts(in files: NumberedFiles) -> [FinishedPart] {
        parts.compactMap { part in
            files.number(part.key).map { FinishedPart(number: $0, items: part.items, bytes: part.bytes) }
        }
    }

    /// Replaces the output's manifest in one step. It has this process's `WriterMark` while the result lives.
    func write(for output: String) throws(SinkError) -> FileDescriptor {
        let paths = Self.paths(of: output)
        let path = paths[complete ? 1 : 0]
        let encoder = JSONEncoder()
        encoder.outputFormatting = [.sortedKeys, .withoutEscapingSlashes]
        guard let json = try? encoder.encode(self) else { preconditionFailure("a manifest always encodes") }
        do throws(FileDescriptor.Failure) {
            let new = try DurableFile(temporary: paths[0] + ".new", mode: 0o666)
            WriterMark.set(on: new.file.number)
            try new.file.write(Array(json) + [UInt8(ascii: "\n")])
            try new.publish(as: path)
            if unsafe unlink(paths[complete ? 0 : 1]) == 0 {
                try DurableFile.syncDirectory(FilePaths.folder(of: path))
            } else if errno != ENOENT {
                throw FileDescriptor.Failure(errno)
            }
            return new.file
        } catch {
            throw JSONLinesFile.error(error.code, path: path)
        }
    }
}

// Output files in every format, with simulated crashes. Each item must appear once, and standard tools must
// be able to read the result.
import Foundation
import Glibc
import TestSupport
import Testing

@testable import MocraSinks

/// One form of an output.
struct OutputForm: Sendable, CustomTestStringConvertible {
    var name: String
    var columns: CSVColumns?
    var rotateBytes: Int?

    var testDescription: String { name + (rotateBytes.map { " of \($0)" } ?? "") }
    var options: ItemFile.Options {
        ItemFile.Options(
            compression: OutputCompression(path: name), rotateBytes: rotateBytes, columns: columns)
    }

    static let all: [OutputForm] = [
        .init(name: "a.jsonl"), .init(name: "a.jsonl.gz"), .init(name: "a.jsonl.zst"),
        .init(name: "a.csv", columns: .atLeast(["n"])),
        .init(name: "a.csv.gz", columns: .only(["n", "text"])),
        .init(name: "a.csv.zst", columns: .ofFirstItems),
        .init(name: "a.jsonl", rotateBytes: 5_000), .init(name: "a.jsonl.gz", rotateBytes: 2_000),
        .init(name: "a.csv.zst", columns: .atLeast(["text", "n"]), rotateBytes: 2_000),
    ]
}

@Suite("Sinks: files that go on", .timeLimit(.minutes(5)))
struct SinksItemFileTests {
    /// An item as a sink receives it, with all the characters that CSV must quote.
    private static func line(_ number: Int) -> [UInt8] {
        let texts = ["plain", "a,b", "say \"so\"", "two\nlines\r\n", "", " space ", "ü\u{1F600}"]
        var writer = JSONWriter()
        writer.beginObject()
        writer.field("n", number)
        writer.field("text", texts[number % texts.count] + String(number * 7_919 % 100_003))
        writer.endObject()
        writer.endLine()
        return writer.bytes
    }

    private func files(in directory: TemporaryDirectory) throws -> [String] {
        try FileManager.default.contentsOfDirectory(atPath: directory.path).sorted().map(directory.file)
    }

    /// The files' concatenated contents, as the system's tools decode them.
    private func read(_ paths: [String]) async throws -> String {
        var text = ""
        for path in paths {
            let tool = path.hasSuffix(".gz") ? "gzip" : path.hasSuffix(".zst") ? "zstd" : "cat"
            let result = try await run("/usr/bin/" + tool, (tool == "cat" ? [] : ["-dc"]) + [path])
            #expect(result.exitCode == 0, "\(path): \(result.standardError)")
            text += result.standardOutput
        }
        return text
    }

    /// The rows as Python reads them, as JSON objects.
    private func rows(_ text: String) async throws -> [String] {
        let script = """
            import csv, io, json, sys
            text = sys.stdin.buffer.read().decode()
            for row in csv.DictReader(io.StringIO(text, newline="")):
                if row["n"] == "n": continue
                rest = json.loads(row.pop("_other", "") or "{}")
                row = {**row, **rest}
                print(json.dumps({"n": int(row["n"]), "text": row["text"]}, separators=(",", ":"),
                      ensure_ascii=False))
            """
        let directory = try TemporaryDirectory()
        let input = try directory.write("table", text)
        let result = try await run(
            "/usr/bin/python3", ["-c", "import sys; sys.stdin = open(sys.argv[1])\n" + script, input])
        #expect(result.exitCode == 0, "\(result.standardError)")
        return result.standardOutput.split(separator: "\n").map(String.init)
    }

    @Test(
        "an output file holds each item once, however often its writer crashes", arguments: OutputForm.all,
        [1, 2, 3] as [UInt64])
    func survivesDeaths(form: OutputForm, seed: UInt64) async throws {
        var random = SeededRandom(seed: seed)
        let directory = try TemporaryDirectory()
        let path = directory.file(form.name)
        var committed: (position: UInt64, count: Int)?
        /// The contents of rotated files when they were first seen.
        var finished: [String: [UInt8]] = [:]
        for life in 0..<12 {
            let file = try ItemFile(path: path, appending: life > 0, form.options)
            if let committed { try file.rewind(to: committed.position) }
            var next = committed?.count ?? 0
            if committed == nil { committed = (try #require(try file.commit()), 0) }
            for _ in 0..<Int.random(in: 0...30, using: &random) {
                let count = Int.random(in: 1...20, using: &random)
                try file.write((next..<next + count).flatMap(Self.line))
                next += count
                switch Int.random(in: 0..<4, using: &random) {
                case 0: committed = (try #require(try file.commit()), next)
                case 1: try file.flush()
                default: break
                }
            }
            for (path, bytes) in finished { #expect(try readBytes(path) == bytes, "\(path) changed") }
            if form.rotateBytes != nil {
                for path in try files(in: directory).dropLast() { finished[path] = try readBytes(path) }
            }
            if life == 11 {
                try file.close()
                committed?.count = next
            } else if Bool.random(using: &random), let last = try files(in: directory).last,
                last == file.files.path(Int((committed?.position ?? 0) >> 40))
            {
                // Simulates a torn write.
                let handle = try #require(FileHandle(forWritingAtPath: last))
                try handle.seekToEnd()
                try handle.write(
                    contentsOf: Data((0..<99).map { _ in UInt8.random(in: 0...255, using: &random) }))
                try handle.close()
            }
        }
        let paths = try files(in: directory)
        let text = try await read(paths)
        let found = form.columns == nil ? text.split(separator: "\n").map(String.init) : try await rows(text)
        let wanted = (0..<(committed?.count ?? 0)).map {
            String(decoding: Self.line($0).dropLast(), as: UTF8.self)
        }
        #expect(found == wanted)
        #expect(wanted.count > 500)
        if form.rotateBytes == nil {
            #expect(paths == [path])
        } else {
            #expect(paths.count > 2 && paths[0].hasSuffix("/a-00001" + form.name.dropFirst()))
            if form.columns != nil {
                #expect(text.components(separatedBy: "text,n").count == paths.count + 1)
            }
        }
    }

    @Test(
        "a compressed output file truncated at any commit is still readable",
        arguments: ["a.jsonl.gz", "a.jsonl.zst"])
    func commitsAreCutPlaces(name: String) async throws {
        let directory = try TemporaryDirectory()
        let form = OutputForm(name: name)
        let file = try ItemFile(path: directory.file(name), appending: false, form.options)
        var places: [(length: Int, count: Int)] = []
        for number in 0..<20 {
            try file.write(Self.line(number))
            if number % 3 == 0 { places.append((Int(try #require(try file.commit())), number + 1)) }
        }
        try file.close()
        let whole = try readBytes(directory.file(name))
        for (length, count) in places {
            let cut = try directory.write("cut-" + name, Array(whole[..<length]))
            #expect(try await read([cut]) == String(decoding: (0..<count).flatMap(Self.line), as: UTF8.self))
        }
    }

    @Test("an output file without items is still readable", arguments: OutputForm.all)
    func emptyOutput(form: OutputForm) async throws {
        let directory = try TemporaryDirectory()
        try ItemFile(path: directory.file(form.name), appending: false, form.options).close()
        let header = ["a.csv": "n,_other\r\n", "a.csv.gz": "n,text\r\n"][form.name]
        let isTable = form.name == "a.csv.zst" && form.rotateBytes != nil
        #expect(try await read(try files(in: directory)) == header ?? (isTable ? "text,n,_other\r\n" : ""))
    }

    @Test("an earlier crawl's output is replaced only when the first item is written")
    func replacesNumberedFiles() throws {
        let directory = try TemporaryDirectory()
        let options = ItemFile.Options(rotateBytes: 100)
        for name in [
            "a-00001.jsonl", "a-00002.jsonl", "a-00017.jsonl", "a-1.jsonl", "a-00003.csv", "a.jsonl",
        ] {
            try directory.write(name, "old\n")
        }
        let file = try ItemFile(path: directory.file("a.jsonl"), appending: false, options)
        #expect(try files(in: directory).count == 6)
        try file.write(Self.line(1))
        try file.close()
        let left = try files(in: directory).map { String($0.dropFirst(directory.path.count + 1)) }
        #expect(left == ["a-00001.jsonl", "a-00003.csv", "a-1.jsonl", "a.jsonl"])
        #expect(try readBytes(directory.file("a-00001.jsonl")) == Self.line(1))
    }

    @Test("a resume refuses an output file that has lost committed data")
    func missingFiles() throws {
        let directory = try TemporaryDirectory()
        let path = directory.file("a.jsonl")
        let options = ItemFile.Options(rotateBytes: 50)
        let file = try ItemFile(path: path, appending: false, options)
        _ = try file.commit()
        for number in 0..<9 {
            try file.write(Self.line(number))
            _ = try file.commit()
        }
        let position = try #require(try file.commit())
        let last = try #require(try files(in: directory).last)
        try file.close()
        // A consumer may remove finished files.
        #expect(unsafe unlink(directory.file("a-00001.jsonl")) == 0)
        try ItemFile(path: path, appending: true, options).rewind(to: position)
        #expect(unsafe unlink(last) == 0)
        let larger = ItemFile.Options(rotateBytes: 5_000)
        let resumed = try ItemFile(path: path, appending: true, larger)
        try resumed.rewind(to: position)
        try resumed.write(Self.line(9))
        let inOpenPart = try #require(try resumed.commit())
        try resumed.close()
        let openPart = try #require(try files(in: directory).last)
        #expect(unsafe unlink(openPart) == 0)
        #expect(throws: SinkError.self) {
            try ItemFile(path: path, appending: true, larger).rewind(to: inOpenPart)
        }
    }

    @Test("a resume refuses a CSV file with different columns")
    func otherColumns() throws {
        let directory = try TemporaryDirectory()
        for name in ["a.csv", "a.csv.gz", "a.csv.zst"] {
            let path = directory.file(name)
            func open(_ columns: CSVColumns) throws -> ItemFile {
                let options = ItemFile.Options(compression: OutputCompression(path: path), columns: columns)
                return try ItemFile(path: path, appending: true, options)
            }
            let file = try open(.only(["n"]))
            try file.write(Self.line(1))
            try file.close()
            for columns in [CSVColumns.only(["text"]), .atLeast(["n"]), .ofFirstItems] {
                #expect(throws: SinkError.self) { try open(columns).write(Self.line(2)) }
            }
            let more = try open(.only(["n"]))
            try more.write(Self.line(3))
            try more.close()
        }
    }
}

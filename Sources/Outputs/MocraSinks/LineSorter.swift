import Glibc
import HeapModule
import MocraFastPath

/// Reads part of a file in blocks of whole lines. Only the last line may lack its line feed.
struct LineBlocks {
    private let path: String
    private let file: FileDescriptor
    private let blockBytes: Int
    private var range: Range<Int>

    init(path: String, blockBytes: Int) throws(SinkError) {
        do throws(FileDescriptor.Failure) {
            file = try FileDescriptor(path, flags: O_RDONLY)
        } catch {
            throw .cannotOpen(path: path, reason: error.reason)
        }
        self.path = path
        self.blockBytes = blockBytes
        range = 0..<Int.max
    }

    /// A reader of the same open file.
    func part(_ range: Range<Int>) -> LineBlocks {
        var part = self
        part.range = range
        return part
    }

    mutating func next() throws(SinkError) -> [UInt8]? {
        var wanted = blockBytes
        while true {
            var block: [UInt8]
            do throws(FileDescriptor.Failure) {
                block = try file.read(from: range.lowerBound, bytesMax: min(wanted, range.count))
            } catch {
                throw .cannotOpen(path: path, reason: error.reason)
            }
            if block.count == wanted {
                guard let feed = block.lastIndex(of: 0x0A) else {
                    wanted *= 2
                    continue
                }
                block.removeLast(block.count - feed - 1)
            }
            range = (range.lowerBound + block.count)..<range.upperBound
            return block.isEmpty ? nil : block
        }
    }
}

/// Sorts the lines of a file by their bytes, with an external merge sort.
///
/// Memory: a few times `runBytes`, and 32 KiB for each `runBytes` of the file.
struct LineSorter {
    private typealias Line = ArraySlice<UInt8>

    /// The unmerged rest of a sorted run.
    private struct Run {
        var blocks: LineBlocks
        var rest: Line = []

        mutating func next() throws(SinkError) -> Line? {
            if rest.isEmpty { rest = try blocks.next()?[...] ?? [] }
            guard let feed = rest.firstIndex(of: 0x0A) else { return nil }
            defer { rest = rest[(feed + 1)...] }
            return rest[..<feed]
        }
    }

    private struct Head: Comparable, Sendable {
        let line: Line
        let run: Int

        static func < (left: Head, right: Head) -> Bool { left.line.lexicographicallyPrecedes(right.line) }
    }

    var runBytes: Int = 32 << 20

    /// Replaces the file atomically.
    func sort(_ path: String) throws(SinkError) {
        var sorted = path + ".new"
        let runs = try writeRuns(of: path, to: sorted)
        if runs.count > 1 {
            try merge(runs, in: sorted, to: path + ".merged")
            unsafe unlink(sorted)
            sorted = path + ".merged"
        }
        do throws(FileDescriptor.Failure) {
            try DurableFile.move(sorted, to: path)
        } catch {
            throw JSONLinesFile.error(error.code, path: path)
        }
    }

    private func writeRuns(of path: String, to output: String) throws(SinkError) -> [Range<Int>] {
        var blocks = try LineBlocks(path: path, blockBytes: runBytes)
        let file = try JSONLinesFile(path: output)
        var runs: [Range<Int>] = []
        while let block = try blocks.next() {
            let start = file.length
            for line in block.split(separator: 0x0A).sorted(by: { $0.lexicographicallyPrecedes($1) }) {
                try file.write(Array(line))
            }
            runs.append(start..<file.length)
        }
        _ = try file.commit()
        try file.close()
        return runs
    }

    private func merge(_ ranges: [Range<Int>], in path: String, to output: String) throws(SinkError) {
        let blocks = try LineBlocks(path: path, blockBytes: 32 << 10)
        var runs = ranges.map { Run(blocks: blocks.part($0)) }
        var heads = Heap<Head>()
        for run in runs.indices {
            if let line = try runs[run].next() { heads.insert(Head(line: line, run: run)) }
        }
        let file = try JSONLinesFile(path: output)
        while let head = heads.popMin() {
            try file.write(Array(head.line))
            if let line = try runs[head.run].next() { heads.insert(Head(line: line, run: head.run)) }
        }
        _ = try file.commit()
        try file.close()
    }
}

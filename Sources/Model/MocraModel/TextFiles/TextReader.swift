import MocraFastPath

/// Reads a text file or pipe in blocks of whole lines.
package final class TextReader {
    /// The maximum decompression ratio, which applies after the first `freeBytes`. No real list exceeds it,
    /// so a decompression bomb is refused early.
    private static let expansion: (ratioMax: Int, freeBytes: Int) = (500, 4 << 20)

    private(set) var isAtEnd = false

    private let file: FileBytes
    private let decompressor: (any Decompressor)?
    private let bytesMax: Int
    private var bytesRead = 0
    private var decoder: LineDecoder

    /// Opens a file or pipe.
    package init(path: String, bytesMax: Int) throws(TextFileError) {
        file = try FileBytes(path: path)
        decompressor = nil
        self.bytesMax = bytesMax
        decoder = LineDecoder(name: path)
    }

    /// Opens a list, which may be compressed, or JSON with lines of any length. Waits for its first bytes.
    ///
    /// - Parameters:
    ///   - bytesMax: Applies after decompression.
    ///   - label: A label of the Encoding Standard. Nil for UTF-8.
    package init(list file: FileBytes, bytesMax: Int, encoding label: String? = nil) throws(TextFileError) {
        guard let encoding = CharacterEncoding(label: label ?? "utf-8") else {
            throw TextFileError(
                path: file.name,
                reason: "unknown encoding \(HumanText.printable(label ?? "", charactersMax: 40)); use a name"
                    + " such as windows-1252, shift_jis, gbk or utf-16le")
        }
        self.file = file
        decompressor = try ListCompression(head: Array(file.peek(4)))?.open(file, bytesMax: bytesMax)
        self.bytesMax = bytesMax
        decoder = LineDecoder(name: file.name, encoding: encoding, mayBeJSON: true)
    }

    var path: String { file.name }

    package var isCompressed: Bool { decompressor != nil }

    /// The name whose extension tells the text's format: `top.csv` for `top.csv.gz`. Read some text first.
    var textName: String {
        guard let decompressor else { return file.name }
        let suffix = [".gz", ".gzip", ".zst", ".zstd"].first(where: file.name.lowercased().hasSuffix)
        return decompressor.entryName ?? String(file.name.dropLast(suffix?.count ?? 0))
    }

    /// Whole lines as `LineDecoder` returns them: at least `countMin` bytes, unless the file ends first.
    func read(countMin: Int) throws(TextFileError) -> [UInt8] {
        if bytesRead == 0, file.size > bytesMax { throw tooLarge }
        var text: [UInt8] = []
        while text.count < countMin, !isAtEnd {
            let chunk = if let decompressor { try decompressor.next() } else { try file.next() }
            bytesRead += chunk.count
            try checkLimits()
            isAtEnd = chunk.isEmpty
            text += try decoder.decode(chunk, isLast: isAtEnd)
        }
        return text
    }

    /// Visits each line with its number, without its line ending or a byte order mark, until `visit` returns
    /// false.
    package func forEachLine(_ visit: (ArraySlice<UInt8>, _ number: Int) -> Bool) throws(TextFileError) {
        var lines = LineCursor([])
        while !isAtEnd {
            lines.append(try read(countMin: 1 << 20))
            while let line = lines.popBytes() {
                guard visit(line, lines.number - 1) else { return }
            }
        }
    }

    /// The lines that one read of an uncompressed pipe completes, without a limit on their total. Nil if
    /// nothing came in time.
    func readAvailable(waitMs: Int) throws(TextFileError) -> [UInt8]? {
        guard file.isReady(waitMs: waitMs) else { return nil }
        let chunk = try file.next()
        isAtEnd = chunk.isEmpty
        return try decoder.decode(chunk, isLast: isAtEnd)
    }

    private func checkLimits() throws(TextFileError) {
        guard bytesRead <= bytesMax else { throw tooLarge }
        let (ratioMax, freeBytes) = Self.expansion
        guard bytesRead > freeBytes, bytesRead / ratioMax > file.count else { return }
        throw TextFileError(
            path: file.name,
            reason: "it expands more than \(ratioMax) times; if it really is a list, decompress it first")
    }

    private var tooLarge: TextFileError {
        let form = isCompressed ? " once it is decompressed" : ""
        return TextFileError(path: file.name, reason: "the file is larger than \(bytesMax >> 20) MiB\(form)")
    }
}

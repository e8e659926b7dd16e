// Runs the Parquet encoder on JSON Lines from standard input, for tests and benchmarks:
//   parquet_convert FILE SCHEMA [GROUP_BYTES]
// A number in place of the schema keeps that many rows of an existing file, and appends to them.
// The field `d` counts as a declared integer.
internal import Glibc

func convert(_ arguments: [String]) throws(ParquetError) {
    var options = ParquetEncoder.Options()
    if arguments.count > 3, let bytes = Int(arguments[3]) {
        options.groupBytes = bytes
        options.sampleBytes = bytes
        options.pageBytes = bytes / 32
    }
    options.declaredIntegers = ["d"]
    let descriptor = open(arguments[1], O_RDWR | O_CREAT, 0o666)
    let kept = Int(arguments[2])
    var encoder: ParquetEncoder =
        try kept == nil
        ? .start(descriptor, schema: Array(arguments[2].utf8), options) : .reopen(descriptor, options)
    if let kept { try encoder.keep(rows: kept) }
    let input = fdopen(STDIN_FILENO, "r")
    var line: UnsafeMutablePointer<CChar>?
    var capacity = 0
    while case let count = getline(&line, &capacity, input), count > 0 {
        let bytes = UnsafeRawBufferPointer(start: line, count: count).assumingMemoryBound(to: UInt8.self)
        try encoder.write(bytes.span)
    }
    try encoder.finish()
}

@main enum Converter {
    static func main() {
        do {
            try convert(CommandLine.arguments)
        } catch {
            print(error)
            exit(1)
        }
    }
}

// sources: Outputs/MocraParquet Outputs/MocraParquet/Bytes Outputs/MocraParquet/Format
// sources: Outputs/MocraParquet/Rows Parsing/MocraJSON
// name: MocraJSON
// folder: Parsing/CMocraJSON
// modules: CZstd
// libraries: zstd
// replay: yes
// libFuzzer entry for the Parquet encoder. As JSON Lines, the input must give the same file whether it is
// written at once, restored from a checkpoint, or cut and appended to. It must also be harmless as a schema,
// as a checkpoint, and as damage to a file.
internal import Glibc

private let schema = Array(#"{"fields":{"t":"time","f":"list:float","b":"bool"},"rest":"infer"}"#.utf8)
private let file = ParquetFile(descriptor: fileno(tmpfile()))
private let options = {
    var options = ParquetEncoder.Options()
    options.sampleBytes = 100
    options.groupBytes = 600
    options.pageBytes = 90
    options.lineBytesMax = 1 << 16
    return options
}()

private func content() throws -> [UInt8] {
    let bytes = try file.read(0..<file.size())
    return bytes.span.array
}

private func replaceContent(_ bytes: [UInt8]) throws {
    try file.cut(to: 0)
    try file.write(bytes.span, at: 0)
}

/// Keeps half of the rows, writes the others again, and compares the result, if there is one to expect.
private func checkRewrite(_ encoder: consuming ParquetEncoder, _ lines: [UInt8], expected: [UInt8]?) throws {
    let rows = encoder.rowCount
    try encoder.keep(rows: (rows + 1) / 2)
    var start = 0
    for _ in 0..<encoder.rowCount { start = lines.span.line(at: start).upperBound + 1 }
    try encoder.write(lines.span.extracting(droppingFirst: start))
    try encoder.finish()
    precondition(encoder.rowCount == rows, "the number of rows has changed")
    let found = try content()
    precondition(found == expected ?? found, "the file has changed")
}

private func useIfAccepted(_ lines: [UInt8], _ open: () throws -> ParquetEncoder) throws {
    do {
        var encoder = try open()
        try encoder.keep(rows: encoder.rowCount / 2)
        try encoder.write(lines.span)
        try encoder.finish()
    } catch ParquetError.damaged {}
}

/// The input's last three bytes say where and how.
private func damaged(_ bytes: [UInt8], by input: [UInt8]) -> [UInt8] {
    let last = Array(input.suffix(3))
    var bytes = bytes
    bytes[(Int(last[0]) << 8 | Int(last[1])) % bytes.count] ^= last[2]
    return bytes
}

private func check(_ lines: [UInt8]) throws {
    let descriptor = file.descriptor
    var encoder = try ParquetEncoder.start(descriptor, schema: schema, options)
    try encoder.write(lines.span)
    _ = encoder.estimate()
    let checkpoint = encoder.checkpoint()
    try encoder.finish()
    let whole = try content()
    // Dropping the row that has widened a column does not undo that, and may change which rows can.
    let mayWiden =
        encoder.firstWidened != nil || encoder.misfits.count > 0 && lines.contains(where: ".eE".utf8.contains)

    // A sample that is rebuilt from rows has another length, and so may end at another line.
    let footerBytes = Int(whole.span.load(UInt32.self, at: whole.count - 8))
    let footer = try Footer.decoding(whole.span.extracting(droppingFirst: whole.count - 8 - footerBytes))
    let isProvisional = footer.declaredSchema != nil
    try checkRewrite(.reopen(descriptor, options), lines, expected: isProvisional || mayWiden ? nil : whole)
    try replaceContent(whole)
    try checkRewrite(
        .restore(descriptor, checkpoint: checkpoint.span, options), lines, expected: mayWiden ? nil : whole)

    for state in [damaged(checkpoint, by: lines), lines] {
        try useIfAccepted(lines) { try .restore(descriptor, checkpoint: state.span, options) }
    }
    try replaceContent(damaged(whole, by: lines))
    try useIfAccepted(lines) { try .reopen(descriptor, options) }
    let first = Array(lines.prefix { $0 != 0x0A })
    try useIfAccepted(Array(lines.dropFirst(first.count + 1))) {
        try .start(descriptor, schema: first, options)
    }
}

@_cdecl("LLVMFuzzerTestOneInput")
public func fuzz(_ data: UnsafePointer<UInt8>?, _ size: Int) -> Int32 {
    guard 3...options.lineBytesMax ~= size else { return 0 }
    do {
        try check(Array(UnsafeBufferPointer(start: data, count: size)))
    } catch {
        preconditionFailure("\(error)")
    }
    return 0
}

extension SinkType {
    /// Opens a file whose placeholders have been replaced.
    package typealias FileOpener =
        @Sendable (_ path: String, _ rotateBytes: Int?, _ context: SinkContext) throws -> any Sink

    /// A local file with the extension `name`, in a format that has its own compression. Its placeholders,
    /// rotation key and readiness check are those of the built-in files.
    package static func fileFormat(_ name: String, open: @escaping FileOpener) -> SinkType {
        let declared = SinkType(name) { settings in
            let path = settings.requiredString("path")
            if settings.table.peek("path")?.string != nil, let reason = refusal(ofTemplate: path, name) {
                settings.reject("path", reason)
            }
            let rotateBytes = settings.table.bytes(
                "rotate_bytes", 1_000...500_000_000_000, "1 kB to 500 GB, such as \"100MB\"")
            return FileSinkFactory(
                kind: .jsonl, path: path, isTemplate: true, rotateBytes: rotateBytes,
                rotateMs: settings.table.count("rotate_ms", OutputFiles.partAgesMs), open: open)
        }
        return SinkType(name, suffixes: ["." + name], read: declared.read) {
            destination throws(RegistryError) in
            if let reason = refusal(of: destination.text, name) { throw RegistryError(reason) }
            return FileSinkFactory(
                kind: .jsonl, path: destination.text, isTemplate: false, rotateBytes: destination.rotateBytes,
                rotateMs: destination.rotateMs,
                open: open)
        }
    }

    private static func refusal(of path: String, _ format: String) -> String? {
        let suffix = OutputCompression(path: path).suffix
        return suffix.isEmpty
            ? FilePaths.refusal(of: path) : "\(format) files are already compressed: remove \(suffix)"
    }

    private static func refusal(ofTemplate path: String, _ format: String) -> String? {
        if let reason = refusal(of: path, format) { return reason }
        guard !path.contains("{run}") else { return nil }
        return "each run needs its own file, accepted: a path with {run} in it, such as"
            + " \"items/{module}-{run}.\(format)\""
    }
}

// What a file's name says about its format.

extension SinkDestination {
    /// Extensions of formats that JSON Lines must not pose as. A registered type may still claim one.
    private static let otherFormats: Set<String> = [
        "xlsx", "xlsm", "xlsb", "xls", "ods", "docx", "xml", "html", "htm", "yaml", "yml", "toml", "md",
        "pdf",
        "avro", "arrow", "feather", "orc", "parquet", "sqlite", "sqlite3", "db", "duckdb", "sql", "pickle",
        "pkl", "msgpack", "bson", "cbor", "har", "wacz", "zip", "7z", "rar", "tar", "tgz", "bz2", "xz",
        "lzma",
        "lz4", "br",
    ]

    /// The file's extension in lower case, without that of its compression.
    package var fileExtension: String {
        let name = text.lowercased().dropLast(OutputCompression(path: text).suffix.count)
        let parts = (name.split(separator: "/").last ?? "").split(separator: ".")
        return parts.count > 1 ? String(parts[parts.count - 1]) : ""
    }

    /// Whether `sendsArray` applies to it as a file.
    package var namesJSONFile: Bool { text == "-" || fileExtension == "json" }

    /// Whether, as a file, it gets one JSON array.
    var writesArray: Bool { sendsArray ? namesJSONFile : fileExtension == "json" && !keepsLines }

    /// Whether items can be appended to it only as JSON Lines: an array is closed, and lines are no table.
    package var appendsLines: Bool {
        fileExtension == "json" || (try? ExistingFile(text).read(0..<1)) == [UInt8(ascii: "{")]
    }

    /// Call it for a file whose extension no type claims.
    func requireWritableFormat() throws(RegistryError) {
        guard Self.otherFormats.contains(fileExtension), !keepsLines else { return }
        guard !["tar", "tgz"].contains(fileExtension) else {
            throw RegistryError("only a crawl writes tar shards, and does not compress them: use .tar")
        }
        throw RegistryError(
            "mocra does not write .\(fileExtension) files: use .jsonl, .json, .csv or .tsv, optionally with"
                + " .gz or .zst")
    }

    /// What to tell the user if it gets JSON Lines. Nil unless its name promises another format.
    package var linesNote: String? {
        guard Self.otherFormats.union(["json", "tsv"]).contains(fileExtension) else { return nil }
        return "\(text) gets JSON Lines, one item per line, because it is appended to: name it .jsonl"
    }
}

extension ConfiguredSink {
    /// The `SinkDestination.linesNote` of a sink that writes JSON Lines to files.
    package var linesNote: String? {
        let file = factory as? FileSinkFactory
        guard format == "jsonl", file?.isArray != true else { return nil }
        return (file?.path ?? uploadTarget).flatMap { SinkDestination($0).linesNote }
    }
}

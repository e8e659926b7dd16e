// Earlier versions stored an output's position, but no record.

extension OutputCheck {
    /// The end that the stored position gives, if the record does not have it.
    func endWithoutRecord(of name: String, _ files: OutputFiles, _ record: OutputRecord) -> FileEnd? {
        guard let stored = position.sinks[name]?.position, stored != record.end?.position else { return nil }
        return FileEnd(position: stored, isRotated: files.numbered != nil)
    }

    /// Without a record there is no relative place, so only the file's name can tell.
    func mayHaveMovedWithoutRecord(_ old: String, to name: String) -> Bool {
        records[old] == nil && old.split(separator: "/").last == name.split(separator: "/").last
    }

    /// `check` still refuses such a file if the run did not write what follows the position.
    func reachesPosition(of old: String, _ sink: any Sink) -> Bool {
        guard !ownFilesMayBeAhead,
            let files = (sink as? any FileSink)?.files, let stored = position.sinks[old]?.position
        else { return false }
        let end = FileEnd(position: stored, isRotated: files.numbered != nil)
        return [files.path(end.number), files.path(end.number) + ".partial"].contains { path in
            OutputFiles.exists(path) && (try? ExistingFile(path).size) ?? 0 >= end.length
        }
    }
}

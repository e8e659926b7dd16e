extension BodySpool {
    /// Appends to a body that is not saved. Its file has no name, and is in the first of the directories that
    /// takes one.
    package func append(_ bytes: [UInt8], inOneOf directories: [String]) async throws(SinkError) {
        do throws(FileDescriptor.Failure) {
            _ = try await BlockingPool.disk.run { [self] () throws(FileDescriptor.Failure) in
                try write(bytes) { () throws(FileDescriptor.Failure) in
                    try Self.temporaryFile(in: directories)
                }
            }
        } catch {
            throw SinkError(error, writing: directories.first ?? TemporaryFiles.parent)
        }
    }

    /// It falls back on `TMPDIR`, and is encrypted if the process has keys.
    static func temporaryFile(in directories: [String]) throws(FileDescriptor.Failure) -> FileDescriptor {
        let key = DataKeys.isActive ? DataKeys.ephemeralKey : nil
        for directory in directories {
            if let file = try? TemporaryFiles.unnamed(in: directory, key: key) { return file }
        }
        return try TemporaryFiles.unnamed(key: key)
    }
}

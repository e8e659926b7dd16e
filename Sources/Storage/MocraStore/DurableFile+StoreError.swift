extension StoreError {
    /// Runs file operations, and reports a failed system call as an error of `path`.
    package static func writing<Value>(
        _ path: String, what: String = "cannot be written", _ body: () throws -> Value
    ) throws(StoreError) -> Value {
        do {
            return try body()
        } catch let failure as FileDescriptor.Failure {
            throw StoreError(errno: failure.code, path: path, what: what)
        } catch {
            throw error as? StoreError ?? .io(path: path, reason: "\(what): \(error)")
        }
    }
}

extension DurableFile {
    /// As `replace`, for a file of a state or data directory.
    package static func save(_ path: String, _ bytes: [UInt8]) throws(StoreError) {
        try StoreError.writing(path) { try replace(path, bytes) }
    }

    /// As `append`, for a file of a state or data directory.
    package static func extend(_ bytes: [UInt8], to path: String) throws(StoreError) {
        try StoreError.writing(path) { try append(bytes, to: path) }
    }

    /// Takes a piece of a larger file.
    package func write(_ piece: Span<UInt8>) throws(StoreError) {
        do throws(Failure) {
            try file.write(span: piece)
        } catch {
            throw StoreError(errno: error.code, path: path, what: "cannot be written")
        }
    }
}

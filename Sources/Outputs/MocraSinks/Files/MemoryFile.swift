internal import CMocraOS
internal import Glibc

/// Stands in for an encrypted file while a writer needs a plain descriptor, such as that of a Parquet part.
package struct MemoryFile {
    package let file: FileDescriptor
    private let path: String

    /// Nil if the file at `path` is not to be encrypted.
    package init?(for path: String) throws(FileDescriptor.Failure) {
        guard DataKeys.key(for: path) != nil else { return nil }
        (file, self.path) = (try FileDescriptor(owning: mocra_file_create_in_memory()), path)
    }

    /// Writes the content to the encrypted file.
    package func store() throws(FileDescriptor.Failure) {
        let target = try FileDescriptor(path, flags: O_WRONLY | O_CREAT | O_TRUNC)
        var offset = 0
        while case let piece = try file.read(from: offset, bytesMax: 1 << 20), !piece.isEmpty {
            try target.write(piece)
            offset += piece.count
        }
    }
}

/// A connection to the objects below one URL, for backups. Names are relative to that URL. Calls block.
package protocol ObjectBucket: AnyObject {
    /// The names that begin with `prefix`, in order.
    func list(_ prefix: String) throws(RemoteFileError) -> [String]
    func put(_ name: String, _ bytes: [UInt8]) throws(RemoteFileError)
    func delete(_ name: String) throws(RemoteFileError)
    /// Replaces a file's content with an object. Nil names the URL's own object.
    func download(_ name: String?, to file: FileDescriptor, bytesMax: Int) throws(RemoteFileError)
    /// Stores a file as the URL's own object.
    func upload(_ file: FileDescriptor) throws(RemoteFileError)
}

/// A `RemoteFileStore` that can hold backups.
package protocol ObjectBucketStore: RemoteFileStore {
    func open(_ url: String) throws(RemoteFileError) -> any ObjectBucket
}

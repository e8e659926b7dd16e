import Glibc
import MocraConfiguration

/// Notices that an open SQLite file was renamed, deleted, cut or replaced.
///
/// Unlike `FileWatch` it reads nothing, because closing a readable descriptor would release SQLite's locks.
struct DatabaseWatch {
    /// `O_PATH`.
    private static let pathOnly: Int32 = 0o10_000_000
    private static let pageBytesMin: Int = 512

    private let path: String
    private let file: FileDescriptor

    /// Nil until the database exists.
    init?(_ address: ClientAddress) {
        guard address.kind == .sqlite, ExistingFile.hasContent(address.database),
            let file = try? FileDescriptor(owning: unsafe open(address.database, Self.pathOnly | O_CLOEXEC))
        else { return nil }
        path = address.database
        self.file = file
        // SQLite itself says what is wrong with a file that is no database.
        guard isIntact else { return nil }
    }

    /// The reason for a `SinkError`; nil if the file is intact.
    var disturbance: String? {
        guard !isIntact else { return nil }
        var own = stat()
        let isWhole = unsafe fstat(file.number, &own) == 0 && own.st_nlink > 0 && own.st_size > 0
        return isWhole && own.st_size.isMultiple(of: Self.pageBytesMin)
            ? SinkError.movedReason : SinkError.disturbedReason
    }

    /// A smaller file alone proves nothing, since a user may vacuum it.
    private var isIntact: Bool {
        var own = stat()
        var named = stat()
        guard unsafe fstat(file.number, &own) == 0, unsafe stat(path, &named) == 0 else { return false }
        let isSame =
            own.st_ino == named.st_ino
            || own.st_size == named.st_size && own.st_nlink == named.st_nlink
                && own.st_mtim.tv_sec == named.st_mtim.tv_sec && own.st_mtim.tv_nsec == named.st_mtim.tv_nsec
        return isSame && named.st_size > 0 && named.st_size.isMultiple(of: Self.pageBytesMin)
    }
}

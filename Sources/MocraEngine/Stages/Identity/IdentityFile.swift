internal import Glibc
import MocraFastPath

/// The file that holds an identity's private keys. Its calls block.
package struct IdentityFile: Sendable {
    package let path: String

    package init(_ path: String) { self.path = path }

    /// Set if users other than its owner and group can read it.
    package var exposureWarning: String? {
        guard let status, status.st_mode & 0o004 != 0 else { return nil }
        return "\(path) has private keys that every user can read: run chmod o-r on it"
    }

    /// Refuses a place from which a backup of the directory would copy the keys.
    package func checkIsOutside(_ directory: String) throws(IdentityError) {
        guard let root = FilePaths.resolved(directory) else { return }
        // Checks the directories of both the link and its target, because a backup follows links.
        let folders = [
            FilePaths.resolved(path).map(FilePaths.folder), FilePaths.resolved(FilePaths.folder(of: path)),
        ]
        for case let folder? in folders where folder == root || folder.hasPrefix(root + "/") {
            throw error("backups of \(directory) would include it: move it out of that directory")
        }
    }

    package func read() throws(IdentityError) -> BotIdentity { try identity(in: try text()) }

    /// Never replaces a file.
    package func create(_ identity: BotIdentity) throws(IdentityError) {
        do throws(FileDescriptor.Failure) {
            let new = try DurableFile(creating: path)
            try new.file.write(identity.fileContent())
            try new.publish(as: path)
        } catch {
            if error.code == EEXIST {
                throw self.error("it already exists; mocra identity rotate gives it a new key")
            }
            throw self.error("it cannot be written: \(error.reason)")
        }
    }

    /// Replaces the content atomically, and keeps its owner and mode, so that a service can still read it.
    package func replace(with identity: BotIdentity) throws(IdentityError) {
        let (target, old) = (FilePaths.resolved(path) ?? path, status)
        do throws(FileDescriptor.Failure) {
            try DurableFile.replace(target, identity.fileContent())
        } catch {
            throw self.error("it cannot be written: \(error.reason)")
        }
        guard let old else { return }
        guard unsafe chown(target, old.st_uid, old.st_gid) == 0,
            unsafe chmod(target, old.st_mode & 0o777) == 0
        else { throw error("it has the new key, but its owner and mode could not be restored") }
    }

    func text() throws(IdentityError) -> String {
        // The file is read again to detect key rotations, and a pipe can be read only once.
        if let status, status.st_mode & S_IFMT != S_IFREG { throw error("it is not a regular file") }
        do throws(TextFileError) {
            return try TextFile(path: path, bytesMax: 64 << 10).text
        } catch {
            throw IdentityError(error.description)
        }
    }

    func identity(in text: String) throws(IdentityError) -> BotIdentity {
        do throws(IdentityError) {
            return try BotIdentity(json: text)
        } catch {
            throw self.error(error.description)
        }
    }

    func error(_ reason: String) -> IdentityError { IdentityError("\(Redaction.path(path)): \(reason)") }

    private var status: stat? {
        var status = stat()
        return unsafe stat(path, &status) == 0 ? status : nil
    }
}

internal import Foundation
internal import MocraEngine

/// Authenticates the encrypted files of a directory, other than those of its stores.
struct SealedFileCheck {
    private(set) var damage: [String] = []
    /// Why some files could not be checked.
    private(set) var keyErrors: Set<String> = []
    /// Files that end in an incomplete write, as a crash can leave them.
    private(set) var torn: [String] = []

    /// Complexity: reads each of these files once.
    init(_ directory: String) {
        guard let names = FileManager.default.enumerator(atPath: directory + "/") else { return }
        for case let name as String in names {
            guard names.fileAttributes?[.type] as? FileAttributeType == .typeRegular else { continue }
            let path = "\(directory)/\(name)"
            do {
                if try Self.ending(of: path) == .torn { torn.append(path) }
            } catch let error as FileDescriptor.Failure {
                damage.append("\(path) is damaged or was altered: \(error.reason)")
            } catch {
                keyErrors.insert("\(error)")
            }
        }
    }

    /// Nil for a file that is not encrypted, or that a running node has removed.
    private static func ending(of path: String) throws -> SealedFormat.Ending? {
        guard let source = try? FileDescriptor.raw(path) else { return nil }
        defer { withExtendedLifetime(source) {} }
        guard let id = SealedFormat.keyID(in: try SealedFile.head(of: source.number)) else { return nil }
        _ = try DataDirectory.key(withID: id, near: path)
        let file = try SealedFile(source.number, key: nil)
        var offset = 0
        while case let count = try file.read(from: offset, bytesMax: 1 << 20).count, count > 0 {
            offset += count
        }
        return file.ending
    }
}

import Glibc
import MocraConfiguration

/// Opens the sinks of a SQLite file. Runs may share one file, because their item ids differ.
struct SQLiteSinkFactory: LocalSinkFactory {
    private var path: String
    private var table: String = ClientAddress.defaultTable
    private var options = ClientOptions()
    /// Whether the path may have placeholders, and its directories are created as needed.
    private var isTemplate: Bool = false

    /// Reads an entry of `[[sinks]]`.
    init(_ settings: inout ComponentSettings) {
        path = settings.string("path") ?? ""
        table = settings.string("table") ?? ClientAddress.defaultTable
        (options, isTemplate) = (ClientOptions(&settings), true)
        if let reason = FilePaths.refusal(of: path) {
            settings.reject("path", reason)
        } else if !ClientAddress.isName(path) || path.hasSuffix("/") {
            settings.reject("path", "accepted: the path of a database file")
        }
        if !ClientAddress.isName(table) {
            settings.reject("table", "accepted: a name without control characters")
        }
    }

    /// Reads a destination of `-o`.
    init(destination: SinkDestination) throws(RegistryError) {
        guard OutputCompression(path: destination.text) == .none, destination.rotateBytes == nil,
            destination.rotateMs == nil
        else {
            throw RegistryError("a SQLite database cannot be compressed or rotated")
        }
        path = destination.text
    }

    func makeSink(for context: SinkContext) throws -> any Sink {
        if !isTemplate, let sink = try EarlierOutput.sink(path: path, rotateBytes: nil, context) {
            return sink
        }
        var path = path
        if isTemplate {
            path = path.replacing("{run}", with: context.runID ?? "")
                .replacing("{module}", with: context.modules.joined(separator: "+"))
                .replacing("{account}", with: context.accountSegment)
                .replacing("{time}", with: context.time)
                .replacing("{directory}", with: context.directory ?? ".")
        }
        return ClientSink(ClientAddress(sqliteFile: try located(path), table: table), options, context)
    }

    /// Opens the file if all runs share it. Otherwise it checks the library and the common directory.
    func checkReadiness(_ check: ReadinessCheck) async -> String? {
        let common = String(path.prefix { $0 != "{" })
        var file = ":memory:"
        do throws(SinkError) {
            if common == path {
                file = try located(path)
            } else if !path.hasPrefix("{directory}") {
                let directory = FilePaths.folder(of: try located(common))
                // Directories for modules may exist already, and be the only writable ones.
                if !path.dropFirst(common.count).contains("/"), unsafe access(directory, W_OK) != 0 {
                    return "the directory \(directory) is not writable"
                }
            }
        } catch {
            return error.description
        }
        let address = ClientAddress(sqliteFile: file, table: table)
        return await ClientSinkFactory(address: address, options: options).checkReadiness(check)
    }

    /// Returns an absolute path. It is the same for a crawl that resumes from another directory, and SQLite
    /// cannot mistake it for a `file:` URI.
    private func located(_ path: String) throws(SinkError) -> String {
        if DataKeys.key(for: path) != nil {
            throw .cannotOpen(path: path, reason: DataKeys.unsupportedReason)
        }
        let folder = FilePaths.folder(of: path)
        do throws(StoreError) {
            if isTemplate, FilePaths.resolved(folder) == nil { try StoreDirectory(folder).make() }
        } catch {
            throw .cannotOpen(path: path, reason: error.description)
        }
        guard let directory = FilePaths.resolved(folder) else {
            throw .cannotOpen(path: path, reason: "its directory does not exist or cannot be entered")
        }
        let name = path.lastIndex(of: "/").map { path[$0...].dropFirst() } ?? path[...]
        return (directory == "/" ? "" : directory) + "/" + name
    }
}

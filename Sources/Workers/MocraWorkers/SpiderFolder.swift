import FoundationEssentials
import MocraEngine

/// The files in which a crawl's worker says what a resume means for the project's own data.
package struct SpiderFolder {
    private let path: String

    package init(state: String) { path = state + "/" + ExternalRun.folderName }

    /// Why the user must choose how to resume. Nil if there is no known danger.
    package var refusal: String? { text(of: "refusal") }
    /// Names the components that keep state.
    package var note: String? { text(of: "note") }

    package func remove() throws {
        if FileManager.default.fileExists(atPath: path) { try FileManager.default.removeItem(atPath: path) }
    }

    /// Whether a worker of the run has ended without writing what it held.
    static func isUnclosed(_ run: ExternalRun) -> Bool {
        run.directory.map { FileManager.default.fileExists(atPath: $0 + "/unclosed") } ?? false
    }

    private func text(of name: String) -> String? {
        for module in (try? FileManager.default.contentsOfDirectory(atPath: path)) ?? [] {
            guard let data = FileManager.default.contents(atPath: "\(path)/\(module)/\(name)") else {
                continue
            }
            return String(decoding: data, as: UTF8.self)
        }
        return nil
    }
}

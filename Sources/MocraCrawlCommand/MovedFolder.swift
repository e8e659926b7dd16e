internal import Foundation
internal import MocraEngine

/// Finds the files of a crawl whose state directory is no longer where its plan was stored.
struct MovedFolder {
    private let relocation: Relocation
    /// Whether the original is still there.
    private let isCopy: Bool
    /// The outputs that may have no file left, because the user has taken all their parts.
    private let rotated: [String]

    init?(_ plan: CrawlPlan, state: String) {
        guard let home = plan.home,
            let relocation = Relocation(from: home, to: URL(fileURLWithPath: state).path),
            FilePaths.resolved(home) != FilePaths.resolved(state)
        else { return nil }
        self.relocation = relocation
        isCopy = CrawlState.exists(home)
        rotated = plan.rotates ? plan.outputs : []
    }

    /// The plan with the new paths of the files that came along. The others keep theirs.
    func apply(to plan: CrawlPlan) -> CrawlPlan {
        var moved = plan
        moved.changePaths(place)
        moved.files?.directory = plan.files?.directory.map(place)
        moved.content?.markdownDirectory = plan.content?.markdownDirectory.map(place)
        if let cache = plan.cache { moved.cache?.path = place(of: cache.path) }
        return moved
    }

    private func place(of path: String) -> String {
        guard let moved = relocation.path(for: path) else { return path }
        if Self.hasFiles(moved) { return moved }
        guard OutputFiles.exists(FilePaths.folder(of: moved)) else { return path }
        if isCopy, rotated.contains(path) { return moved }
        let hasLeftFolder = isCopy || !OutputFiles.exists(FilePaths.folder(of: path))
        return !Self.hasFiles(path) && hasLeftFolder ? moved : path
    }

    private static func hasFiles(_ path: String) -> Bool {
        ([path, path + ".partial"] + PartManifest.paths(of: path)).contains(where: OutputFiles.exists)
            || !NumberedFiles(path).numbers().isEmpty
    }
}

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
        guard let home = plan.home ?? Self.original(of: state, outputs: plan.outputs),
            let relocation = Relocation(from: home, to: URL(fileURLWithPath: state).path),
            FilePaths.resolved(home) != FilePaths.resolved(state)
        else { return nil }
        self.relocation = relocation
        isCopy = CrawlState.exists(home)
        rotated = plan.rotates ? plan.outputs : []
    }

    /// The plan with the new paths of the files that came along. The others keep theirs.
    func apply(to plan: CrawlPlan) -> CrawlPlan { Self.changingPaths(of: plan, place) }

    /// The plan with the stored paths in place of those that `apply` has made of them.
    func revert(_ plan: CrawlPlan, to stored: CrawlPlan) -> CrawlPlan {
        var originals: [String: String] = [:]
        _ = Self.changingPaths(of: stored) { path in
            originals[place(of: path)] = path
            return path
        }
        return Self.changingPaths(of: plan) { originals[$0] ?? $0 }
    }

    private static func changingPaths(of plan: CrawlPlan, _ place: (String) -> String) -> CrawlPlan {
        var moved = plan
        moved.changePaths(place)
        moved.files?.directory = plan.files?.directory.map(place)
        moved.content?.markdownDirectory = plan.content?.markdownDirectory.map(place)
        if let cache = plan.cache { moved.cache?.path = place(cache.path) }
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

    static func hasFiles(_ path: String) -> Bool {
        ([path, path + ".partial"] + PartManifest.paths(of: path)).contains(where: OutputFiles.exists)
            || !NumberedFiles(path).numbers().isEmpty
    }
}

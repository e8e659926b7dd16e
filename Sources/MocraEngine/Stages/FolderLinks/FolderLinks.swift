import FoundationEssentials
import MocraFastPath

/// Makes the links between the files of `--markdown-dir` point to those files, once a run has ended.
///
/// It keeps no state. Each file is derived from its own text and from the files that exist, so the next run
/// completes an interrupted one, and a link to a deleted file points to the site again.
final class FolderLinks: Feature {
    /// The redirects and copies that may lie between a link and its file.
    private static let hopsMax: Int = 4

    private let context: FeatureContext
    private let root: String
    /// By the hash of a URL, the path of its file.
    private let paths: SharedRecentTable<String?> = SharedRecentTable(generationMax: 1 << 16)

    init?(_ context: FeatureContext) {
        guard let root = context.modules.compactMap({ $0.taskRules.notes[.linkedFolder] }).first else {
            return nil
        }
        self.context = context
        self.root = root
    }

    func addStages(to pipeline: Pipeline) {}

    func stop() async {
        await context.failing {
            try await BlockingPool.disk.run { [self] () throws(SinkError) in try link(folder: []) }
        }
    }

    private func link(folder: [String]) throws(SinkError) {
        let directory: String = ([root] + folder).joined(separator: "/")
        let names: [String] = (try? FileManager.default.contentsOfDirectory(atPath: directory)) ?? []
        for name in names where !name.hasPrefix(".") {
            let path: String = directory + "/" + name
            guard (try? FileManager.default.destinationOfSymbolicLink(atPath: path)) == nil else { continue }
            if name.hasSuffix(".md"), let file = MarkdownFile.read(path) {
                try link(file, at: path, in: folder)
            } else {
                try link(folder: folder + [name])
            }
        }
    }

    /// Leaves a file alone that the user has edited.
    private func link(_ file: [UInt8], at path: String, in folder: [String]) throws(SinkError) {
        guard let url = MarkdownFile.url(in: file), let original = MarkdownFile.original(of: file, url) else {
            return
        }
        var linked: [UInt8] = LocalLinks.adding(to: original, in: folder, self.path(of:))
        if LocalLinks.removing(from: linked) != original { linked = original }
        guard linked != file else { return }
        do throws(FileDescriptor.Failure) {
            let new = try DurableFile(temporary: FilePaths.folder(of: path) + "/.links.new", mode: 0o666)
            try new.file.write(linked)
            try new.publish(as: path)
        } catch {
            throw .cannotWrite(path: path, reason: error.reason)
        }
    }

    private func path(of url: WebURL) -> String? {
        let url: WebURL = url.canonicalView
        return paths.update(url.fingerprint.low, default: find(url)) { $0 }
    }

    private func find(_ link: WebURL) -> String? {
        let index: TextIndex? = TextIndex.of(context)
        for url in sequence(first: link, next: { index?.target(of: $0) }).prefix(Self.hopsMax) {
            let name = FileName(markdownOf: url)
            for attempt in 0..<2 {
                let path: String = (name.directories + [name.alternative(attempt)]).joined(separator: "/")
                if MarkdownFile.read(root + "/" + path).flatMap(MarkdownFile.url) == url { return path }
            }
        }
        return nil
    }
}

// Collects seed URLs from the arguments and from `--from`.
internal import Glibc
internal import MocraEngine
internal import MocraFastPath

enum StartList {
    /// The URLs in their order, each once.
    static func read(urls: [String], from path: String?) throws -> [WebURL] {
        var seeds: [WebURL] = []
        do throws(SeedList.InvalidURL) {
            for url in urls { seeds.append(try SeedList.url(url)) }
        } catch {
            throw Ending(Ending.wrongUse, error.message)
        }
        if let path {
            let name = path == "-" ? "standard input" : path
            let list = try list(path, name)
            seeds += list.urls
            // One bad line of many must not cost the others; a list of nothing else is wrong use.
            if seeds.isEmpty, let first = list.problems.first {
                throw Ending(Ending.wrongUse, "\(name), \(first)")
            }
            for warning in list.warnings { Terminal.printError("mocra: \(name): \(warning)") }
            for problem in list.problems { Terminal.printError("mocra: \(name), \(problem); skipped") }
            if list.urls.isEmpty { Terminal.printError("mocra: \(name) contains no URLs") }
        }
        var seen: Set<WebURL> = []
        return seeds.filter { seen.insert($0).inserted }
    }

    private static func list(_ path: String, _ name: String) throws -> SeedList {
        do throws(TextFileError) {
            guard path == "-" else { return try SeedList(path: path) }
            return SeedList(try TextFile(descriptor: STDIN_FILENO, name: name, bytesMax: SeedList.bytesMax))
        } catch {
            throw Ending(Ending.wrongUse, "--from \(error)")
        }
    }
}

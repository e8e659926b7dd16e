/// In the engine, a folder may use only the types of the folders before it. References are found by
/// type name, so the check misses members that an extension in a later folder adds.
enum FolderOrder {
    static let rule = "folder order"
    static let root = "Sources/MocraEngine/"

    /// "Core" and "." stand for the files directly in the two targets.
    static let folders =
        ["Support", "Frontier", "Cache", "Telemetry", "Fetching", "Module", "DeadLetter", "Journal"]
        .map { "Core/" + $0 } + ["Core/RunState", "Core/Runtime", "Core"]
        + ["Module", "Declared", "Reports", "Stages", ".", "Scheduling", "Testing"]

    /// The upward references that remain, as "File: Type". Do not add to this list.
    static let exceptions: Set = [
        "CompiledModule: OpenJoin", "CompiledModule: StoredStepInput", "CrawlEvent: Approval",
        "ResponseCache: EngineError", "RunCounters: FetchRecord", "RunCounters: StoredCounts",
        "RunCounters: Tally", "TaskStart: StoredStepInput",
    ]

    private static let keywords: Set = [
        "struct", "class", "enum", "protocol", "actor", "typealias", "associatedtype",
    ]

    static func check(_ sources: [SourceText], exceptions: Set<String> = exceptions) -> [Violation] {
        var violations: [Violation] = []
        var files: [(source: SourceText, rank: Int, lines: [[Identifier]])] = []
        var ranks: [String: Int] = [:]
        for source in sources where source.path.hasPrefix(root) {
            let parts = source.path.dropFirst(root.count).split(separator: "/")
            let folder = parts.dropLast().prefix(parts[0] == "Core" ? 2 : 1).joined(separator: "/")
            guard let rank = folders.firstIndex(of: folder.isEmpty ? "." : folder) else {
                violations.append(source.violation(0, rule, "add this file's folder to FolderOrder.folders"))
                continue
            }
            let lines = source.code.map(\.identifiers)
            files.append((source, rank, lines))
            for (text, line) in zip(source.code, lines)
            where !text.hasPrefix(" ") && !text.contains("private ") {
                if let type = line.first(where: isDeclared) { ranks[type.name] = rank }
            }
        }
        var unused = exceptions
        for (source, rank, lines) in files {
            let own = Set(lines.joined().filter(isDeclared).map(\.name))
            for (index, line) in lines.enumerated() {
                for type in line where type.before != "." && !own.contains(type.name) {
                    guard let other = ranks[type.name], other > rank else { continue }
                    let reference = "\(source.name.dropLast(".swift".count)): \(type.name)"
                    unused.remove(reference)
                    if exceptions.contains(reference) { continue }
                    violations.append(source.violation(index, rule, "\(type.name) is in \(folders[other])"))
                }
            }
        }
        return violations
            + unused.sorted().map {
                Violation(path: root, line: 0, rule: rule, text: "delete the exception \($0)")
            }
    }

    private static func isDeclared(_ identifier: Identifier) -> Bool {
        identifier.wordBefore.map(keywords.contains) ?? false
    }
}

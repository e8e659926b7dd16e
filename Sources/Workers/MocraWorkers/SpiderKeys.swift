package import MocraEngine

/// Reads the keys with which a node's own file names a spider.
package struct SpiderKeys {
    private let file: String
    private let runsCode: Bool
    private let warn: (String) -> Void

    /// - Parameter runsCode: If false, `load` only checks the keys, and the code that it returns must not
    /// run.
    package init(file: String, runsCode: Bool, warn: @escaping (String) -> Void) {
        self.file = file
        self.runsCode = runsCode
        self.warn = warn
    }

    /// A `CodeLoader` that loads the spider named in a table. Nil if there is none, or it cannot be loaded.
    package func load(_ table: inout TableReader, name: String, isEnabled: Bool) -> ExternalCode? {
        let (path, python) = (table.text("spider"), table.text("python"))
        var command = SpiderCommand(file: path ?? "", python: python, relativeTo: file)
        (command.name, command.workers) = (name, table.count("workers", 1...SpiderCommand.workersMax))
        for value in table.list("env") {
            guard let variable = value.string else {
                table.fault("env", value, "found \(value.found), accepted: names of environment variables")
                continue
            }
            command.variables.append(variable)
        }
        command.arguments = Self.texts("args", in: &table) ?? [:]
        command.settings = Self.texts("settings", in: &table)
        command.choosesProxies = table.flag("choose_proxies") ?? false
        guard path != nil else { return nil }
        do throws(WorkerError) {
            if isEnabled { try LoadedSpider.checkFile(of: command) }
            guard runsCode, isEnabled else { return ExternalCode(name: name, step: SpiderStep(command)) }
            let spider = try LoadedSpider(command)
            for warning in spider.warnings { warn("spider \(name): \(warning)") }
            for (key, value) in spider.settings {
                warn(
                    "spider \(name) asks for \(key) = \(value), which a node takes only from its own settings"
                )
            }
            if !spider.feeds.isEmpty { warn("spider \(name): a node writes to its own sinks, not to FEEDS") }
            return spider.code
        } catch {
            table.fault("spider", error.description)
            return nil
        }
    }

    private static func texts(_ key: String, in table: inout TableReader) -> [String: String]? {
        guard let value = table.value(key), var entries = table.table(key, value) else { return nil }
        var texts: [String: String] = [:]
        for entry in entries.all() {
            texts[entry.key] = entry.value.typed
            guard entry.value.typed == nil else { continue }
            entries.fault(entry.key, entry.value, "found \(entry.value.found), accepted: a string")
        }
        return texts
    }
}

import FoundationEssentials
import Glibc
import MocraEngine

/// A spider as the operator names it: on the command line, or in a node's own file.
package struct SpiderCommand: Sendable, Hashable, Codable {
    package static let workersMax: Int = 256

    /// The variables that a worker always gets. Any other may hold one of mocra's secrets.
    private static let inherited: Set<String> = [
        "HOME", "LANG", "LANGUAGE", "LD_LIBRARY_PATH", "PATH", "PYTHONDONTWRITEBYTECODE", "PYTHONHOME",
        "PYTHONPATH", "PYTHONUSERBASE", "SCRAPY_PROJECT", "SCRAPY_SETTINGS_MODULE", "TMPDIR", "TZ",
        "VIRTUAL_ENV",
    ]

    /// An absolute path: that of a Python file, of a Scrapy project or of its `scrapy.cfg`.
    package private(set) var file: String
    /// Nil if the file has only one spider.
    package var name: String?
    package var arguments: [String: String] = [:]
    /// Scrapy settings that override the spider's. Nil without any, as in the plans of older versions.
    package var settings: [String: String]?
    package var workers: Int?
    /// The names of further environment variables to pass on.
    package var variables: [String] = []
    /// The following options are nil in the plans of older versions.
    package var getsAllVariables: Bool?
    /// Whether the spider's feeds are outputs of the crawl, and the worker may write some itself.
    package var exportsFeeds: Bool?
    /// Whether the feeds are written beside the outputs that the command names.
    package var addsFeeds: Bool?
    /// What a node's operator has decided. Nil for a command, whose spider may choose.
    var choosesProxies: Bool?
    /// `SCRAPY_SETTINGS_MODULE` as it was when the crawl began, since a resume needs the same project.
    private var settingsModule: String?
    /// An absolute path, or a name to look up in `PATH`. Nil for the default.
    package private(set) var python: String?

    /// - Parameter base: The file to which paths are relative. Nil for the working directory.
    package init(file: String, python: String?, relativeTo base: String? = nil) {
        // Symbolic links stay, because a virtual environment's Python is one.
        func absolute(_ path: String) -> String {
            URL(fileURLWithPath: path, relativeTo: base.map { URL(fileURLWithPath: $0) }).path
        }
        self.file = absolute(file)
        self.python = python.map { $0.contains("/") ? absolute($0) : $0 }
    }

    /// Takes a word that is neither a file nor a project for the name of a spider, if the working directory
    /// is in a Scrapy project. A project's package often has the name of its spider.
    package init(fileOrName text: String, name: String?, python: String?) {
        self.init(file: text, python: python)
        self.name = name
        settingsModule = ProcessInfo.processInfo.environment["SCRAPY_SETTINGS_MODULE"]
        var status = stat()
        let isFile = unsafe stat(file, &status) == 0 && status.st_mode & S_IFMT != S_IFDIR
        guard name == nil, !isFile, !text.contains("/"), !text.hasSuffix(".py"), ![".", ".."].contains(text),
            unsafe access(file + "/scrapy.cfg", F_OK) != 0
        else { return }
        let folders = FileManager.default.currentDirectoryPath.split(separator: "/")
        for count in (0...folders.count).reversed() {
            let path = "/" + (folders.prefix(count) + ["scrapy.cfg"]).joined(separator: "/")
            guard unsafe access(path, F_OK) == 0 else { continue }
            (file, self.name) = (path, text)
            return
        }
        guard settingsModule != nil else { return }
        file = FileManager.default.currentDirectoryPath
        self.name = text
    }

    /// Returns this command with its unset options taken from `earlier`, with which the crawl began.
    package func merged(over earlier: SpiderCommand) -> SpiderCommand {
        var command = self
        (command.name, command.python) = (name ?? earlier.name, python ?? earlier.python)
        command.workers = workers ?? earlier.workers
        command.arguments.merge(earlier.arguments) { own, _ in own }
        command.settings = earlier.settings?.merging(settings ?? [:]) { _, own in own } ?? settings
        command.variables += earlier.variables.filter { !variables.contains($0) }
        command.getsAllVariables = getsAllVariables ?? earlier.getsAllVariables
        command.exportsFeeds = earlier.exportsFeeds
        command.addsFeeds = earlier.addsFeeds
        command.settingsModule = settingsModule ?? earlier.settingsModule
        return command
    }

    var workerCount: Int { min(max(workers ?? 1, 1), Self.workersMax) }

    /// The path of the interpreter. The launcher of the wheel sets `MOCRA_PYTHON`.
    func interpreter() throws(WorkerError) -> String {
        let environment = ProcessInfo.processInfo.environment.filter { !$0.value.isEmpty }
        let name =
            python ?? environment["MOCRA_PYTHON"] ?? environment["VIRTUAL_ENV"].map { $0 + "/bin/python" }
            ?? "python3"
        let directories = (environment["PATH"] ?? "/usr/bin").split(separator: ":")
        let paths = name.contains("/") ? [name] : directories.map { "\($0)/\(name)" }
        guard let path = paths.first(where: { unsafe access($0, X_OK) == 0 }) else {
            throw WorkerError(
                "\(name) is missing or not executable: name a Python that has mocra-crawler with --python,"
                    + " or with python in a node's file")
        }
        return path
    }

    func environment() throws(WorkerError) -> [String] {
        let all = ProcessInfo.processInfo.environment
        if let missing = variables.first(where: { all[$0] == nil }) {
            throw WorkerError("the environment variable \(missing), which the spider should get, is not set")
        }
        var passed = all.filter { passes($0.key) }
        if let settingsModule { passed["SCRAPY_SETTINGS_MODULE"] = settingsModule }
        // Without the safe path, a file in the working directory could replace a module of the library.
        passed["PYTHONSAFEPATH"] = "1"
        passed["PYTHONUNBUFFERED"] = "1"
        return passed.map { "\($0)=\($1)" }
    }

    /// The names of the variables that mocra has, and the worker does not get.
    var withheldVariables: [String] { ProcessInfo.processInfo.environment.keys.filter { !passes($0) } }

    private func passes(_ name: String) -> Bool {
        getsAllVariables == true || Self.inherited.contains(name) || name.hasPrefix("LC_")
            || variables.contains(name)
    }
}

/// Why a spider could not be loaded, or a call failed. After the first line, it may have a traceback.
package struct WorkerError: Error, CustomStringConvertible {
    package let description: String

    init(_ description: String) { self.description = description }

    init(_ error: ProtocolError) { self.init("the spider's worker broke the protocol: \(error)") }
}

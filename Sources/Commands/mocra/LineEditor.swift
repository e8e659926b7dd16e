internal import Glibc
internal import MocraCrawlCommand

/// Reads commands from standard input. At a terminal it edits them with libedit, if that is installed, and
/// saves them in a history file.
@safe struct LineEditor {
    private typealias ReadLine = @convention(c) (UnsafePointer<CChar>) -> UnsafeMutablePointer<CChar>?
    private typealias TextFunction = @convention(c) (UnsafePointer<CChar>) -> Int32
    private typealias CountFunction = @convention(c) (Int32) -> Void

    /// libedit's Readline interface.
    @safe private struct Library {
        let readLine: ReadLine
        let addHistory: TextFunction
        let readHistory: TextFunction
        let writeHistory: TextFunction
        let limitHistory: CountFunction

        init?() {
            // Debian's name, and everyone else's.
            let handle = unsafe dlopen("libedit.so.2", RTLD_NOW) ?? dlopen("libedit.so.0", RTLD_NOW)
            guard let handle = unsafe handle, let readLine = unsafe dlsym(handle, "readline"),
                let add = unsafe dlsym(handle, "add_history"),
                let read = unsafe dlsym(handle, "read_history"),
                let write = unsafe dlsym(handle, "write_history"),
                let limit = unsafe dlsym(handle, "stifle_history")
            else { return nil }
            unsafe self.readLine = unsafeBitCast(readLine, to: ReadLine.self)
            unsafe addHistory = unsafeBitCast(add, to: TextFunction.self)
            unsafe readHistory = unsafeBitCast(read, to: TextFunction.self)
            unsafe writeHistory = unsafeBitCast(write, to: TextFunction.self)
            limitHistory = unsafe unsafeBitCast(limit, to: CountFunction.self)
        }
    }

    private static let prompt = "> "
    private static let historyLinesMax: Int32 = 1_000

    let isInteractive = isatty(STDIN_FILENO) == 1
    private var library: Library?
    private var historyPath: String?
    private var lastLine = ""

    init() {
        guard isInteractive, isatty(STDOUT_FILENO) == 1 else { return }
        guard let library = Library() else {
            Terminal.printError("install libedit for line editing and history")
            return
        }
        // In the C locale libedit drops every character outside ASCII.
        if unsafe setlocale(LC_CTYPE, "C.UTF-8") == nil { unsafe setlocale(LC_CTYPE, "") }
        self.library = library
        library.limitHistory(Self.historyLinesMax)
        historyPath = Self.makeHistoryPath()
        if let historyPath { _ = unsafe library.readHistory(historyPath) }
    }

    /// Nil at the end of the input.
    mutating func next() throws -> String? {
        guard let library else {
            if isInteractive { try StandardOutput.write(Array(Self.prompt.utf8)) }
            return readLine()
        }
        guard let text = unsafe library.readLine(Self.prompt) else { return nil }
        defer { unsafe free(text) }
        let line = unsafe String(cString: text)
        // As in a shell, a leading space keeps a line out of the history.
        if line.first?.isWhitespace == false, line != lastLine {
            lastLine = line
            _ = unsafe library.addHistory(line)
            if let historyPath { _ = unsafe library.writeHistory(historyPath) }
        }
        return line
    }

    /// Returns the history file's path in the XDG state directory. Missing folders are created owner-only.
    private static func makeHistoryPath() -> String? {
        func directory(_ name: String) -> String? {
            unsafe getenv(name).map { unsafe String(cString: $0) }.flatMap { $0.hasPrefix("/") ? $0 : nil }
        }
        guard let state = directory("XDG_STATE_HOME") ?? directory("HOME").map({ $0 + "/.local/state" })
        else {
            return nil
        }
        var path = ""
        for name in "\(state)/mocra".split(separator: "/") {
            path += "/" + name
            unsafe mkdir(path, 0o700)
        }
        return path + "/shell_history"
    }
}

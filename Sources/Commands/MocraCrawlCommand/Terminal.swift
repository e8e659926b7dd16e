// Writes to standard error: ordinary lines, and one live line that overwrites itself on a terminal.
internal import Glibc
internal import Synchronization

package enum Terminal {
    package static let isInteractive = isatty(STDERR_FILENO) == 1

    /// The width of the terminal, 80 when it is not known.
    package static var columns: Int {
        var size = winsize()
        let known = unsafe ioctl(STDERR_FILENO, UInt(TIOCGWINSZ), &size) == 0 && size.ws_col > 0
        return known ? Int(size.ws_col) : 80
    }

    private final class Lines: Sendable {
        let all: Mutex<[String]> = Mutex([])
    }

    @TaskLocal private static var collected: Lines?

    /// Writes one line to standard error.
    package static func printError(_ line: String) {
        guard let collected else { return write(line + "\n") }
        collected.all.withLock { $0.append(line) }
    }

    /// Returns the lines that `body` would have printed, for a user who is not at this terminal.
    static func collecting<Value>(_ body: () throws -> Value) rethrows -> (Value, lines: [String]) {
        let lines = Lines()
        return (try $collected.withValue(lines, operation: body), lines.all.withLock { $0 })
    }

    /// Replaces the live line.
    package static func showLive(_ line: String) {
        write("\r\u{1b}[K" + line)
    }

    package static func clearLive() {
        write("\r\u{1b}[K")
    }

    private static func write(_ text: String) {
        var bytes = text
        bytes.withUTF8 { memory in
            // A failed write to standard error cannot be reported anywhere.
            _ = unsafe Glibc.write(STDERR_FILENO, memory.baseAddress, memory.count)
        }
    }
}

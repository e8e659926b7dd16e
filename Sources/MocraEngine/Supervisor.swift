// Keeps a program going whose modules can end its process: a watcher starts it again.
// Must not know engines; a run that is kept goes on by itself.

import FoundationEssentials
import Glibc
import MocraFastPath
import Synchronization

/// Restarts the program when it crashes, for example on a `fatalError` in a module's `parse`, or when a
/// module blocks an I/O loop for good.
///
/// ```swift
/// @main struct Main {
///     static func main() async throws {
///         Supervisor.begin()
///         // An engine whose run is kept: `channel.backend` is `.rocksdb`.
///     }
/// }
/// ```
/// A page that was in module code during three such crashes is dead-lettered as `poison`, and the crawl
/// continues. systemd does the same with `Restart=on-abnormal`.
///
/// A signal to both processes counts as two, and aborts the program. Use `KillMode=mixed` with systemd, and
/// `--foreground` with `timeout`.
public enum Supervisor {
    /// Tells the program that it is the watched one.
    private static let mark = "MOCRA_SUPERVISED"
    /// Signals that end a process without its will; the last is the kernel's when memory runs out.
    private static let faults: Set<Int32> = [SIGILL, SIGTRAP, SIGABRT, SIGBUS, SIGFPE, SIGSEGV, SIGKILL]
    /// A life of so long makes up for one crash. Units: milliseconds.
    private static let lifeMsForgiving = 600_000
    /// So many crashes are followed by a start at once; then pauses grow, each by `pauseMs`.
    private static let crashesWithoutPause = 10
    private static let pauseMs = 200
    /// Whether this process is the watched one.
    private static let isWatched = Atomic<Bool>(false)

    /// Call it first in a program. It returns in a child process, while the parent watches the child and
    /// exits with it.
    ///
    /// The parent forwards SIGTERM and similar signals to the child.
    ///
    /// - Parameter crashesMax: After more the program is left to rest. Each ten minutes that it lives make up
    ///   for one.
    public static func begin(crashesMax: Int = 100) {
        if unsafe getenv(mark) != nil {
            // Programs that it starts are not watched.
            unsafe unsetenv(mark)
            isWatched.store(true, ordering: .relaxed)
            return
        }
        exit(watch(crashesMax))
    }

    /// Ends a watched process as a fault does, so that it is started again; returns in any other one.
    static func startAgain(since reason: String) {
        guard isWatched.load(ordering: .relaxed) else { return }
        say(reason)
        abort()
    }

    private static func watch(_ crashesMax: Int) -> Int32 {
        var signals = sigset_t()
        unsafe sigemptyset(&signals)
        for signal in [SIGCHLD, SIGTERM, SIGINT, SIGHUP, SIGQUIT, SIGUSR1, SIGUSR2] {
            unsafe sigaddset(&signals, signal)
        }
        var before = sigset_t()
        unsafe pthread_sigmask(SIG_BLOCK, &signals, &before)
        // Inherited as ignored, the end of a child would be no news.
        _ = Glibc.signal(SIGCHLD, SIG_DFL)
        var crashes = 0
        while true {
            let startedAt = LoopInstant.now()
            guard let child = spawn(before) else { return 1 }
            let (status, isAsked) = wait(for: child, signals)
            let signal = status & 0x7F
            guard signal != 0 else { return status >> 8 & 0xFF }
            crashes = max(0, crashes - startedAt.milliseconds(to: .now()) / lifeMsForgiving) + 1
            guard faults.contains(signal), !isAsked, crashes <= crashesMax else {
                if crashes > crashesMax { say("crashed \(crashes) times; not restarting") }
                return 128 + signal
            }
            say("the program was terminated by signal \(signal); restarting")
            let pause = max(0, crashes - crashesWithoutPause) * pauseMs
            if let asked = asked(withinMs: pause, signals) { return 128 + asked }
        }
    }

    /// The signal by which somebody wants an end while no child is there; nil: none came.
    private static func asked(withinMs limitMs: Int, _ signals: sigset_t) -> Int32? {
        let until = LoopInstant.now().advanced(byMs: limitMs)
        while true {
            let leftMs = max(0, LoopInstant.now().milliseconds(to: until))
            var time = timespec(tv_sec: leftMs / 1_000, tv_nsec: leftMs % 1_000 * 1_000_000)
            let signal = unsafe withUnsafePointer(to: signals) { unsafe sigtimedwait($0, nil, &time) }
            if [SIGTERM, SIGINT, SIGQUIT, SIGHUP].contains(signal) { return signal }
            if signal < 0, leftMs == 0 { return nil }
        }
    }

    /// Returns how the child ended, and whether somebody had asked it to; hands on what it is sent meanwhile.
    private static func wait(for child: pid_t, _ signals: sigset_t) -> (status: Int32, isAsked: Bool) {
        var isAsked = false
        while true {
            var information = unsafe siginfo_t()
            let signal = unsafe withUnsafePointer(to: signals) { unsafe sigwaitinfo($0, &information) }
            if signal == SIGCHLD {
                // As the first process of a container it also gets what others have left behind.
                var status: Int32 = 0
                while case let ended = unsafe waitpid(-1, &status, WNOHANG), ended > 0 {
                    if ended == child { return (status, isAsked) }
                }
            } else if signal > 0 {
                isAsked = isAsked || ![SIGUSR1, SIGUSR2, SIGHUP].contains(signal)
                // What a terminal sends, it sends to both, but for its own end.
                if unsafe information.si_code <= 0 || signal == SIGHUP { kill(child, signal) }
            }
        }
    }

    private static func spawn(_ mask: sigset_t) -> pid_t? {
        var attributes = posix_spawnattr_t()
        unsafe posix_spawnattr_init(&attributes)
        defer { unsafe posix_spawnattr_destroy(&attributes) }
        unsafe withUnsafePointer(to: mask) { _ = unsafe posix_spawnattr_setsigmask(&attributes, $0) }
        unsafe posix_spawnattr_setflags(&attributes, Int16(POSIX_SPAWN_SETSIGMASK))
        var environment = ProcessInfo.processInfo.environment
        environment[mark] = "1"
        var child: pid_t = 0
        let failure = unsafe withCStrings(CommandLine.arguments) { arguments in
            unsafe withCStrings(environment.map { "\($0)=\($1)" }) { environment in
                unsafe posix_spawn(&child, "/proc/self/exe", nil, &attributes, arguments, environment)
            }
        }
        guard failure == 0 else {
            say("cannot start the program: \(unsafe String(cString: strerror(failure)))")
            return nil
        }
        return child
    }

    /// The strings as a list that ends with a null pointer, alive during the call.
    private static func withCStrings<Value>(
        _ strings: [String], _ body: ([UnsafeMutablePointer<CChar>?]) -> Value
    ) -> Value {
        var pointers: [UnsafeMutablePointer<CChar>?] = unsafe strings.map { unsafe strdup($0) }
        unsafe pointers.append(nil)
        defer { unsafe pointers.forEach { unsafe free($0) } }
        return unsafe body(pointers)
    }

    private static func say(_ text: String) {
        let line = Array("mocra: \(text)\n".utf8)
        // Where nobody listens there is nobody to tell.
        _ = unsafe write(STDERR_FILENO, line, line.count)
    }
}

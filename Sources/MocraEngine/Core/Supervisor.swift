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
///         // An engine with a persistent run: `channel.backend` is `.rocksdb`.
///     }
/// }
/// ```
/// A page that was in module code during three such crashes is dead-lettered as `poison`, and the crawl
/// continues. systemd does the same with `Restart=on-abnormal`.
///
/// A signal to both processes counts as two, and aborts the program. Use `KillMode=mixed` with systemd, and
/// `--foreground` with `timeout`.
public enum Supervisor {
    /// The environment variable that marks the child process.
    private static let mark = "MOCRA_SUPERVISED"
    /// The signals that count as a crash. The kernel's OOM killer sends SIGKILL.
    private static let faults: Set<Int32> = [SIGILL, SIGTRAP, SIGABRT, SIGBUS, SIGFPE, SIGSEGV, SIGKILL]
    /// Each such period of uptime takes one crash off the count. Units: milliseconds.
    private static let lifeMsForgiving = 600_000
    /// This many crashes restart at once. Each further one adds `pauseMs` to the delay.
    private static let crashesWithoutPause = 10
    private static let pauseMs = 200
    /// Whether this process is the supervised child.
    private static let isWatched = Atomic<Bool>(false)

    /// Call it first in a program. It returns in a child process, while the parent watches the child and
    /// exits with it.
    ///
    /// The parent forwards SIGTERM and similar signals to the child.
    ///
    /// - Parameter crashesMax: The program is not restarted after more crashes than this. Every ten minutes
    ///   of uptime take one crash off the count.
    public static func begin(crashesMax: Int = 100) {
        if unsafe getenv(mark) != nil {
            // Processes that the program spawns must not inherit the mark.
            unsafe unsetenv(mark)
            isWatched.store(true, ordering: .relaxed)
            return
        }
        exit(watch(crashesMax))
    }

    /// Aborts a supervised process, so that it is restarted. Does nothing in any other process.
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
        // If SIGCHLD was inherited as ignored, the child's exit would not be reported.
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

    /// Waits between restarts. Returns the termination signal that arrived meanwhile, if any.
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

    /// Forwards signals until the child exits. Returns its wait status, and whether it was told to stop.
    private static func wait(for child: pid_t, _ signals: sigset_t) -> (status: Int32, isAsked: Bool) {
        var isAsked = false
        while true {
            var information = unsafe siginfo_t()
            let signal = unsafe withUnsafePointer(to: signals) { unsafe sigwaitinfo($0, &information) }
            if signal == SIGCHLD {
                // As PID 1 of a container, this process must also reap orphans.
                var status: Int32 = 0
                while case let ended = unsafe waitpid(-1, &status, WNOHANG), ended > 0 {
                    if ended == child { return (status, isAsked) }
                }
            } else if signal > 0 {
                isAsked = isAsked || ![SIGUSR1, SIGUSR2, SIGHUP].contains(signal)
                // A terminal signals both processes, so only its SIGHUP and signals from `kill` are
                // forwarded.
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

    /// Calls `body` with a null-terminated array of C strings, which is valid during the call.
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
        // A failed write to standard error cannot be reported anywhere.
        _ = unsafe write(STDERR_FILENO, line, line.count)
    }
}

internal import FoundationEssentials
internal import Glibc

/// A child process whose CPU time and memory are measured. It is killed if it outlives the object.
final class MeasuredProcess {
    struct Exit {
        var code: Int
        var seconds: Double
        var cpuSeconds: Double
    }

    let pid: pid_t
    /// Sampled from /proc, because the peak that wait4(2) reports includes the parent's memory.
    private(set) var peakMiB = 0.0
    private let outputPath: String
    private let memoryLimitMiB: Int
    private let started = ContinuousClock.now
    private var exit: Exit?

    /// Starts `command` in `folder`, pinned to a taskset(1) list of cores.
    init(_ command: [String], in folder: String, cores: String, memoryLimitMiB: Int) throws {
        outputPath = folder + "/output"
        self.memoryLimitMiB = memoryLimitMiB
        pid = try ChildProcess.start(
            ["env", "-C", folder, "taskset", "-c", cores] + command, output: outputPath)
    }

    /// Starts `command` directly, without `env` or `taskset`, and with `PrivateNetwork.minimalEnvironment`.
    init(isolated command: [String], outputPath: String) throws {
        self.outputPath = outputPath
        memoryLimitMiB = .max
        pid = try ChildProcess.start(
            command, output: outputPath, environment: PrivateNetwork.minimalEnvironment)
    }

    deinit { stop() }

    /// Kills the process, unless it has ended.
    func stop() {
        guard exit == nil else { return }
        kill(pid, SIGKILL)
        while waitpid(pid, nil, 0) < 0, errno == EINTR {}
        exit = Exit(
            code: 128 + Int(SIGKILL), seconds: started.duration(to: .now) / .seconds(1), cpuSeconds: 0)
    }

    /// Standard output and standard error so far.
    var output: String { TemporaryFolder.read(outputPath) }

    func failure(_ what: String) -> BenchFailure {
        BenchFailure("\(what); its output ends with: \(output.suffix(400).replacing("\n", with: " "))")
    }

    /// Samples memory, and returns the exit once the process has ended.
    func poll() throws -> Exit? {
        if let exit { return exit }
        peakMiB = max(peakMiB, Self.peakMiB(of: pid))
        guard peakMiB <= Double(memoryLimitMiB) else {
            throw BenchFailure("killed at \(Int(peakMiB)) MiB, above --memory-limit")
        }
        var status: Int32 = 0
        var usage = rusage()
        guard unsafe wait4(pid, &status, WNOHANG, &usage) == pid else { return nil }
        let signal = Int(status & 0x7f)
        let cpu = [usage.ru_utime, usage.ru_stime].map { Double($0.tv_sec) + Double($0.tv_usec) / 1e6 }
        exit = Exit(
            code: signal == 0 ? Int(status >> 8) & 0xff : 128 + signal,
            seconds: started.duration(to: .now) / .seconds(1), cpuSeconds: cpu[0] + cpu[1])
        return exit
    }

    /// Waits for the exit, and calls `sample` about five times a second until then.
    func wait(seconds: Int, sample: () -> Void = {}) throws -> Exit {
        let deadline = ContinuousClock.now + .seconds(seconds)
        var polls = 0
        while ContinuousClock.now < deadline {
            if let exit = try poll() { return exit }
            if polls % 10 == 0 { sample() }
            polls += 1
            usleep(20_000)
        }
        throw failure("killed because it did not end within \(seconds) s")
    }

    /// Samples memory until the running process has reached a goal.
    func wait(for goal: String, seconds: Int, until isMet: () async throws -> Bool) async throws {
        let deadline = ContinuousClock.now + .seconds(seconds)
        while ContinuousClock.now < deadline {
            if let exit = try poll() { throw failure("the process exited with \(exit.code)") }
            if try await isMet() { return }
            try await Task.sleep(for: .milliseconds(20))
        }
        throw failure("the process did not \(goal) in time")
    }

    /// The CPU time so far of each live thread whose name starts with `prefix`, by thread id.
    func threadCPUSeconds(prefix: String) -> [String: Double] {
        var seconds: [String: Double] = [:]
        for thread in (try? FileManager.default.contentsOfDirectory(atPath: "/proc/\(pid)/task")) ?? [] {
            let stat = TemporaryFolder.read("/proc/\(pid)/task/\(thread)/stat")
            if stat.hasPrefix("\(thread) (\(prefix)") { seconds[thread] = Self.cpuSeconds(stat: stat) }
        }
        return seconds
    }

    /// The highest resident memory so far of a live process.
    static func peakMiB(of pid: pid_t) -> Double {
        let line = TemporaryFolder.read("/proc/\(pid)/status").split(separator: "\n")
            .first { $0.hasPrefix("VmHWM:") }
        return (line.flatMap { Double($0.filter(\.isNumber)) } ?? 0) / 1024
    }

    /// The CPU time so far of a live process.
    static func cpuSeconds(of pid: pid_t?) -> Double {
        pid.map { cpuSeconds(stat: TemporaryFolder.read("/proc/\($0)/stat")) } ?? 0
    }

    /// Parses the CPU time from a /proc stat line, where utime and stime are the 12th and 13th fields after
    /// the name (proc(5)).
    static func cpuSeconds(stat: String) -> Double {
        let fields = stat.split(separator: ")").last?.split(separator: " ") ?? []
        let ticks = fields.dropFirst(11).prefix(2).compactMap { Double($0) }.reduce(0, +)
        return ticks / Double(sysconf(Int32(_SC_CLK_TCK)))
    }
}

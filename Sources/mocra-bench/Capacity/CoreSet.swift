internal import Glibc

/// A set of CPU cores to which a child process can be confined without taskset(1).
struct CoreSet {
    private typealias AffinityCall = @convention(c) (pid_t, Int, UnsafeMutableRawPointer) -> Int32

    /// Seconds since boot, summed over the cores.
    struct Times {
        var idle: Double = 0
        var total: Double = 0
    }

    private static let maskWords: Int = 128

    let numbers: [Int]

    /// The cores that the calling thread may use.
    static func allowed() throws -> CoreSet {
        var mask = [UInt64](repeating: 0, count: maskWords)
        try call("sched_getaffinity", &mask)
        return CoreSet(numbers: (0..<maskWords * 64).filter { mask[$0 / 64] >> UInt64($0 % 64) & 1 == 1 })
    }

    /// The highest-numbered cores, because core 0 often handles most interrupts.
    func last(_ count: Int) -> CoreSet { CoreSet(numbers: numbers.suffix(count)) }

    /// Runs `body` on these cores. A process that it starts inherits them.
    func confine<Value>(_ body: () throws -> Value) throws -> Value {
        let before = try Self.allowed()
        try apply()
        defer { try? before.apply() }
        return try body()
    }

    /// The idle and total time of these cores, from /proc/stat. Its columns are user, nice, system, idle,
    /// iowait, irq, softirq and steal (proc(5)).
    var times: Times {
        let names = Set(numbers.map { "cpu\($0)" })
        let tick = 1 / Double(sysconf(Int32(_SC_CLK_TCK)))
        var times = Times()
        for line in TemporaryFolder.read("/proc/stat").split(separator: "\n") where line.hasPrefix("cpu") {
            let fields = line.split(separator: " ")
            let ticks = fields.dropFirst().prefix(8).compactMap { Double($0) }
            guard names.contains(String(fields[0])), ticks.count == 8 else { continue }
            times.idle += (ticks[3] + ticks[4]) * tick
            times.total += ticks.reduce(0, +) * tick
        }
        return times
    }

    /// The share of time in which these cores are busy, sampled for 200 ms. The load average would still show
    /// a benchmark that has just ended.
    func busyShare() async throws -> Double {
        let before = times
        try await Task.sleep(for: .milliseconds(200))
        let after = times
        return after.total > before.total ? 1 - (after.idle - before.idle) / (after.total - before.total) : 0
    }

    private func apply() throws {
        var mask = [UInt64](repeating: 0, count: Self.maskWords)
        for number in numbers { mask[number / 64] |= 1 << UInt64(number % 64) }
        try Self.call("sched_setaffinity", &mask)
    }

    /// Swift's Glibc module does not declare GNU extensions, so they are looked up by name.
    private static func call(_ name: String, _ mask: inout [UInt64]) throws {
        guard let symbol = unsafe dlsym(nil, name) else { throw BenchFailure("the C library lacks \(name)") }
        let function = unsafe unsafeBitCast(symbol, to: AffinityCall.self)
        guard unsafe function(0, maskWords * 8, &mask) == 0 else {
            throw BenchFailure("\(name) failed: \(ChildProcess.errorText(errno))")
        }
    }
}

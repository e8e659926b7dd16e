// Holds idle connections open and measures the memory per connection.
internal import Glibc
internal import MocraFastPath

struct HeldConnections {
    /// The connections opened before the baseline measurement. They also touch the receive buffers and the
    /// loop's tables, so their memory is excluded.
    private static let firstConnections = 256

    /// Opens each connection with a concurrent fetch, and measures memory once all responses have arrived.
    /// - Units: bytes of resident memory (statm of proc(5)).
    static func measure(_ plan: FetchPlan) async throws -> HeldResult {
        var configuration = plan.configuration
        configuration.receiveBuffers = 256
        var tally = FetchTally()
        let fetcher = try await plan.open(configuration, tally: &tally)
        let loop = fetcher.loops[0]
        let prepared = try loop.prepare(plan.requests[0])
        let first = min(firstConnections, plan.connections / 2)
        var resident: [Int] = []
        for count in [first, plan.connections] {
            tally = await FetchWave.run(count, of: prepared, on: loop, adding: tally)
            resident.append(try residentBytes())
        }
        let idle = await loop.statistics()?.connectionsIdle ?? 0
        await fetcher.shutdown()
        return HeldResult(
            wanted: plan.connections, held: idle, beyond: plan.connections - first, failed: tally.failed,
            isSecure: plan.target.isSecure, residentBefore: resident[0], residentAfter: resident[1],
            firstError: tally.firstError)
    }

    private static func residentBytes() throws -> Int {
        let file = unsafe open("/proc/self/statm", O_RDONLY | O_CLOEXEC)
        defer { close(file) }
        let text = unsafe withUnsafeTemporaryAllocation(byteCount: 256, alignment: 1) { memory in
            let count = unsafe read(file, memory.baseAddress, memory.count)
            return unsafe String(decoding: memory.prefix(max(count, 0)), as: UTF8.self)
        }
        let words = text.split(separator: " ")
        guard words.count > 1, let pages = Int(words[1]) else {
            throw BenchFailure("/proc/self/statm could not be read: is /proc mounted?")
        }
        return pages * sysconf(Int32(_SC_PAGESIZE))
    }
}

struct HeldResult {
    var wanted: Int
    var held: Int
    /// The number of connections opened between the two measurements.
    var beyond: Int
    var failed: Int
    var isSecure: Bool
    var residentBefore: Int
    var residentAfter: Int
    var firstError: String?

    private var isWhole: Bool { failed == 0 && held == wanted }

    private var bytesPerConnection: Int { (residentAfter - residentBefore) / max(beyond, 1) }

    var text: String {
        var lines = [
            "connections     \(held) of \(wanted) held idle, \(isSecure ? "TLS" : "plain")",
            "memory          \(bytesPerConnection) bytes each"
                + " (resident \(residentBefore) before the last \(beyond), \(residentAfter) after)",
            "failed          \(failed)",
        ]
        if let firstError { lines.append("first error     \(firstError)") }
        return lines.joined(separator: "\n")
    }

    var measurements: Measurements {
        let memory = Measure(
            "bytes_per_connection", "Memory per connection", "bytes", .lower, [Double(bytesPerConnection)])
        let failure = "\(held) of \(wanted) connections were held, and \(failed) requests failed"
        return Measurements(series: [Series("idle", [memory])], failures: isWhole ? [] : [failure])
    }

    var json: String {
        jsonObject(
            mode: "idle".quoted, connections: wanted, connections_held: held, secure: isSecure,
            failed: failed, resident_bytes_before: residentBefore, resident_bytes_after: residentAfter,
            bytes_per_connection: bytesPerConnection)
    }
}

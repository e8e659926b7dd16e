import Glibc

/// One measurement: ordinary tasks that each fetch a URL again and again, and read the whole response.
public struct Workload: Sendable {
    /// What a client made of one response.
    public struct Outcome: Sendable {
        let status: Int
        let bytes: Int
        let isHTTP2: Bool

        public init(status: Int, bytes: Int, isHTTP2: Bool) {
            (self.status, self.bytes, self.isHTTP2) = (status, bytes, isHTTP2)
        }
    }

    struct Unexpected: Error {
        let outcome: Outcome
    }

    public let client: String
    public let url: String
    public let caFile: String
    public let isHTTP2: Bool
    public let tasks: Int
    let bytes: Int
    let requests: Int

    /// Reads the command line, or exits.
    public init() {
        let words = CommandLine.arguments
        guard words.count == 8, let bytes = Int(words[5]), let tasks = Int(words[6]),
            let requests = Int(words[7]),
            tasks > 0, requests >= tasks
        else {
            print("usage: \(words[0]) CLIENT URL CA_FILE http|https|http2 BODY_BYTES TASKS REQUESTS")
            exit(2)
        }
        (client, url, caFile, isHTTP2) = (words[1], words[2], words[3], words[4] == "http2")
        (self.bytes, self.tasks, self.requests) = (bytes, tasks, requests)
    }

    /// Opens the connections, then prints the process's CPU time per request in microseconds.
    public func measure(_ fetch: @escaping @Sendable () async throws -> Outcome) async throws {
        try await run(each: 5, fetch)
        let (start, each) = (Self.cpuUs, requests / tasks)
        try await run(each: each, fetch)
        print((Self.cpuUs - start) / Double(each * tasks))
    }

    private func run(each: Int, _ fetch: @escaping @Sendable () async throws -> Outcome) async throws {
        try await withThrowingDiscardingTaskGroup { group in
            for _ in 0..<tasks {
                group.addTask {
                    for _ in 0..<each {
                        let outcome = try await fetch()
                        guard outcome.status == 200, outcome.bytes == bytes, outcome.isHTTP2 == isHTTP2 else {
                            throw Unexpected(outcome: outcome)
                        }
                    }
                }
            }
        }
    }

    private static var cpuUs: Double {
        var time = timespec()
        clock_gettime(CLOCK_PROCESS_CPUTIME_ID, &time)
        return Double(time.tv_sec) * 1e6 + Double(time.tv_nsec) / 1e3
    }
}

// `mocra -V`: the versions that a bug report needs.
internal import Glibc
internal import MocraBrokers
internal import MocraEngine
internal import MocraFastPath

enum VersionText {
    static func print() async {
        var lines = ["mocra \(Engine.version)", "swift      \(Engine.swiftVersion)"]
        var system = utsname()
        if unsafe uname(&system) == 0 {
            let release = unsafe withUnsafeBytes(of: system.release) { bytes in
                unsafe String(decoding: bytes.prefix { $0 != 0 }, as: UTF8.self)
            }
            lines.append("kernel     Linux \(release)")
        }
        lines.append("I/O driver " + (await driver()))
        let brokers = [("librdkafka", Brokers.kafkaVersion), ("libnats", Brokers.natsVersion)]
        for (name, version) in LinkedLibraries.all + brokers {
            lines.append(TextTable.left(name + " ", 11) + version)
        }
        do throws(TextFileError) {
            try SuffixListFile.enable()
            lines.append("suffixes   \(SuffixListFile.summary)")
        } catch {
            lines.append("suffixes   unavailable: \(error)")
        }
        Swift.print(lines.joined(separator: "\n"))
    }

    /// The I/O driver that an event loop gets on this machine.
    private static func driver() async -> String {
        do throws(FetchError) {
            let fetcher = try Fetcher(FetchConfiguration())
            let statistics = await fetcher.loops[0].statistics()
            await fetcher.shutdown()
            guard let statistics else { return "unavailable: the event loop did not start" }
            guard statistics.driver == .ioUring else {
                return "epoll: \(statistics.driverReason ?? "io_uring is unavailable")"
            }
            let features = [
                ("multishot receive", statistics.usesMultishotReceive),
                ("deferred task work", statistics.usesDeferredTaskRun),
            ].filter(\.1).map(\.0)
            return "io_uring" + (features.isEmpty ? "" : " with \(features.joined(separator: ", "))")
        } catch {
            return "unavailable: \(error.message)"
        }
    }
}

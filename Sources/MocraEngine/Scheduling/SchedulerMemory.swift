import FoundationEssentials
import Glibc

/// The scheduler's persistent state: `schedules.json` in its directory.
struct SchedulerMemory {
    private struct File: Codable {
        var format = 1
        var schedules: [String: Entry] = [:]
    }

    private struct Entry: Codable {
        var cron: String
        var since: String
        var last: String
        var running: [String]
        var isPaused: Bool
    }

    let path: String

    /// The state of each schedule, by name; empty if the file does not exist.
    func read() throws(SchedulerError) -> [String: SchedulerMachine.Memory] {
        let bytes: [UInt8]
        do throws(FileDescriptor.Failure) {
            bytes = try SmallFile.read(path)
        } catch {
            if error.code == ENOENT { return [:] }
            throw .damaged(path: path, reason: error.reason)
        }
        let file: File
        do {
            file = try JSONDecoder().decode(File.self, from: Data(bytes))
        } catch {
            throw .damaged(path: path, reason: "not a valid schedule state file")
        }
        guard file.format == File().format else {
            throw .damaged(
                path: path, reason: "this version does not support format \(file.format)")
        }
        var memories: [String: SchedulerMachine.Memory] = [:]
        for (name, entry) in file.schedules {
            let running = entry.running.map { CalendarDate.parse($0) }
            guard let since = CalendarDate.parse(entry.since), let last = CalendarDate.parse(entry.last),
                !running.contains(nil)
            else { throw .damaged(path: path, reason: "\(name) has an invalid date") }
            memories[name] = SchedulerMachine.Memory(
                rhythm: entry.cron, since: since, last: last, running: running.compactMap { $0 },
                isPaused: entry.isPaused)
        }
        return memories
    }

    /// Replaces the file, which is durable on return.
    func write(_ memories: [String: SchedulerMachine.Memory]) throws(SchedulerError) {
        let file = File(
            schedules: memories.mapValues { memory in
                Entry(
                    cron: memory.rhythm, since: memory.since.description, last: memory.last.description,
                    running: memory.running.map(\.description), isPaused: memory.isPaused)
            })
        let encoder = JSONEncoder()
        encoder.outputFormatting = [.prettyPrinted, .sortedKeys, .withoutEscapingSlashes]
        do {
            try DurableFile.replace(path, Array(try encoder.encode(file)) + [UInt8(ascii: "\n")])
        } catch let failure as FileDescriptor.Failure {
            throw .store(StoreError(errno: failure.code, path: path, what: "cannot be written"))
        } catch {
            // Not expected: strings and Booleans always encode.
            throw .damaged(path: path, reason: "\(error)")
        }
    }
}

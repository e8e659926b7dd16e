// The store in processes that are killed, and on disks that are full or read-only.
import Foundation
import Glibc
import MocraEngine
import TestSupport
import Testing

/// The path of StoreChild, which opens stores in another process. It is next to the test bundle, which is not
/// the main bundle if a toolchain helper has loaded it.
private let storeChild: String = {
    let bundle = CommandLine.arguments.first { $0.hasSuffix(".xctest") }
    let products = bundle.map { URL(fileURLWithPath: $0).deletingLastPathComponent() }
    return (products ?? Bundle.main.bundleURL).appendingPathComponent("StoreChild").path
}()

/// The complete lines that the process has written so far.
private func lines(of process: RunningProcess) -> [Substring] {
    let text = process.standardOutput
    guard let end = text.lastIndex(of: "\n") else { return [] }
    return text[..<end].split(separator: "\n")
}

@Suite struct StoreProcessTests {
    @Test("a store that another process has open is refused until that process ends")
    func refusesASecondOpeningOfAnotherProcess() async throws {
        let place = try StorePlace()
        var ends: [Int32] = [-1, -1]
        try #require(unsafe pipe(&ends) == 0)
        let child = try RunningProcess(storeChild, ["hold", place.path], input: .descriptor(ends[0]))
        close(ends[0])
        #expect(try await eventually { lines(of: child) == ["open"] }, "\(child.standardOutput)")
        #expect(throws: StoreError.locked(path: place.path)) { try place.open() }
        let second = try await run(storeChild, ["hold", place.path])
        #expect(second.standardOutput.contains("in use by another mocra"))
        // The lock is released however the process ends.
        child.kill(SIGKILL)
        _ = try await child.ended(withinMs: 60_000)
        close(ends[1])
        try place.open().close()
    }

    /// Repeatedly kills a process that commits. Both rows of each acknowledged commit must survive.
    @Test(
        "every acknowledged store commit survives a SIGKILL of the process",
        arguments: TestSize.first(1, of: [1, 2] as [UInt64]))
    func nothingAcknowledgedIsLostByKill(seed: UInt64) async throws {
        var random = SeededRandom(seed: seed)
        let place = try StorePlace()
        var acknowledged: Set<Int> = []
        for round in 0..<6 {
            let child = try RunningProcess(storeChild, ["commit", place.path])
            let wanted = Int.random(in: 1...400, using: &random)
            #expect(
                try await eventually { lines(of: child).count > wanted || !child.isRunning },
                "\(child.standardOutput.suffix(300))")
            child.kill(SIGKILL)
            #expect(try await child.ended(withinMs: 60_000) == .signalled(SIGKILL))
            let told = lines(of: child)
            #expect(told.first == "open" && told.count > 1, "\(told.prefix(3))")
            acknowledged.formUnion(told.dropFirst().compactMap { Int($0) })
            if round % 2 == 1 {
                // An unacknowledged write may leave a partial record.
                let log = try #require(try place.files(suffix: ".log").last)
                try place.overwrite(log, try place.bytes(log) + [1, 2, 3, 4, 200, 1, 1, 9, 9])
            }
            let store = try place.open()
            let rows = try store.rows(.frontier)
            let there = Set(rows.map(\.key.number))
            #expect(acknowledged.subtracting(there).isEmpty, "seed \(seed), round \(round)")
            #expect(try store.rows(.seen).map(\.key) == rows.map(\.key), "a batch is half there")
            #expect(rows.allSatisfy { $0.value == [UInt8](repeating: $0.key[7], count: 200) })
            store.close()
        }
        #expect(acknowledged.count > 6)
    }

    @Test("a supervised crawl dead-letters the pages that crash its process, and completes the rest")
    func aCrawlWhoseModuleEndsTheProcessGoesOnWithoutThosePages() async throws {
        let place = try StorePlace()
        let child = try RunningProcess(storeChild, ["crawl", place.path])
        #expect(try await child.ended(withinMs: 120_000) == .exited(0), "\(child.standardError.suffix(500))")
        #expect(child.standardOutput == "completed dead 2 poison 2\n")
        #expect(child.standardError.split(separator: "\n").count { $0.contains("; restarting") } == 6)
        let items = try String(contentsOfFile: place.path + ".jsonl", encoding: .utf8)
        let expected = (0..<40).filter { ![7, 23].contains($0) }.map { "\"\($0)\"" }
        #expect(items.split(separator: "\n").map(String.init).sorted() == expected.sorted())
    }

    @Test("a supervised crawl dead-letters a page that hangs its parser, and completes the rest")
    func aCrawlWhoseModuleNeverReturnsGoesOnWithoutThatPage() async throws {
        let place = try StorePlace()
        let child = try RunningProcess(storeChild, ["loop", place.path])
        #expect(try await child.ended(withinMs: 180_000) == .exited(0), "\(child.standardError.suffix(500))")
        #expect(child.standardOutput == "completed dead 1 poison 1\n")
        #expect(child.standardError.split(separator: "\n").count { $0.contains("; restarting") } == 3)
        let items = try String(contentsOfFile: place.path + ".jsonl", encoding: .utf8)
        #expect(items.split(separator: "\n").count == 39)
    }

    @Test("the supervisor restarts a killed child process, and stops it and exits on SIGTERM")
    func aWatchedProgramEndsWhenItIsAsked() async throws {
        let watcher = try RunningProcess(storeChild, ["rest", "-"])
        #expect(try await eventually { !lines(of: watcher).isEmpty })
        let child = try #require(lines(of: watcher).first.flatMap { pid_t($0) })
        // Simulates the OOM killer. The supervisor starts another child.
        kill(child, SIGKILL)
        #expect(try await eventually { lines(of: watcher).count == 2 })
        watcher.kill(SIGTERM)
        #expect(try await watcher.ended(withinMs: 60_000) == .exited(128 + SIGTERM))
        let last = try #require(lines(of: watcher).last.flatMap { pid_t($0) })
        #expect(kill(last, 0) == -1, "its child lives on")
    }

    /// Runs a script in its own mount namespace, so its mounts disappear when it exits.
    private func script(_ text: String, _ place: StorePlace) async throws -> ProcessResult {
        try await run(
            "/usr/bin/unshare", ["--mount", "/bin/sh", "-ec", text],
            environment: ["DIR": place.path, "CHILD": storeChild])
    }

    private static let mayMount = unsafe access("/usr/bin/unshare", X_OK) == 0 && geteuid() == 0

    @Test(
        "a store reports a full disk, and loses no acknowledged write",
        .enabled(if: mayMount, "mounting takes root and unshare(1)"))
    func aFullDiskIsToldAndNothingIsLost() async throws {
        let place = try StorePlace()
        try FileManager.default.createDirectory(atPath: place.path, withIntermediateDirectories: false)
        let result = try await script(
            """
            mount -t tmpfs -o size=48m none "$DIR"
            head -c 20000000 /dev/zero > "$DIR/ballast"
            "$CHILD" fill "$DIR/store"
            rm "$DIR/ballast"
            echo freed
            "$CHILD" list "$DIR/store"
            "$CHILD" hold "$DIR/store"
            """, place)
        let output = result.standardOutput.split(separator: "\n")
        let told = output.prefix { $0 != "freed" }
        let left = output.drop { $0 != "freed" }.dropFirst()
        #expect(told.first == "open" && left.last == "open", "\(output.suffix(5)) \(result.standardError)")
        let acknowledged = Set(told.compactMap { Int($0) })
        #expect(acknowledged.count > 10)
        #expect(acknowledged.subtracting(left.compactMap { Int($0) }).isEmpty)
        let error = try #require(told.first { $0.hasPrefix("error: ") })
        #expect(error.contains("is full") && error.contains("no accepted work is lost"))
        #expect(told.contains { $0.hasPrefix("again: ") && $0.dropFirst(7) == error.dropFirst(7) })
    }

    @Test(
        "a store on a read-only disk refuses writers but can be read",
        .enabled(if: mayMount, "mounting takes root and unshare(1)"))
    func aReadOnlyDiskIsToldAndCanBeRead() async throws {
        let place = try StorePlace()
        try place.open().put(.frontier, [UInt8](number: 77), [1])
        let result = try await script(
            """
            mount --bind "$DIR" "$DIR"
            mount -o remount,bind,ro "$DIR"
            "$CHILD" hold "$DIR"
            "$CHILD" hold "$DIR/below"
            "$CHILD" list "$DIR"
            """, place)
        let output = result.standardOutput.split(separator: "\n")
        #expect(output.count == 3 && output.last == "77", "\(result.standardOutput)\(result.standardError)")
        for line in output.dropLast() {
            #expect(line.hasPrefix("refused: \(place.path)") && line.contains("Read-only file system"))
            #expect(line.contains("cannot be written"))
        }
    }
}

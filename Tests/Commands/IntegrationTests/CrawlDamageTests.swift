// Tests crawls with corrupted state directories and full disks.
import Foundation
import Glibc
import TestSupport
import Testing

@Suite("A crawl whose disk suffers", .sharesMachine)
struct CrawlDamageTests {
    /// A half-finished crawl that has run twice, so its store has table files as well as a write-ahead log.
    private func halfDone(_ origin: ScriptedOrigin) async throws -> KeptCrawl {
        let crawl = try KeptCrawl()
        for pages in ["30", "60"] {
            let arguments = pages == "30" ? crawl.begin([origin.url()]) : crawl.resume()
            expectEnded(try await Mocra.run(arguments + ["--max-pages", pages]), ExitCode.limited)
        }
        return crawl
    }

    @Test(
        "a resume with flipped bytes in its store reports the damage or completes correctly",
        arguments: [".log", ".sst", "MANIFEST-", "CURRENT"])
    func flippedBytes(kind: String) async throws {
        let origin = try linkedPages(120)
        let crawl = try await halfDone(origin)
        let output = try readBytes(crawl.output)
        let kept = crawl.directory.file("kept")
        try FileManager.default.moveItem(atPath: crawl.state, toPath: kept)
        let seed: UInt64 = 5
        var random = SeededRandom(seed: seed)
        var refusals = 0
        for _ in 0..<2 {
            let names = try FileManager.default.contentsOfDirectory(atPath: kept + "/store")
                .filter { $0.hasPrefix(kind) || $0.hasSuffix(kind) }.sorted()
            #expect(!names.isEmpty, "no file of this kind")
            for name in names {
                try FileManager.default.copyItem(atPath: kept, toPath: crawl.state)
                try Data(output).write(to: URL(fileURLWithPath: crawl.output))
                var bytes = try readBytes(crawl.store + "/" + name)
                // A newly created log file is empty, and has no byte to damage.
                if !bytes.isEmpty {
                    bytes[Int.random(in: bytes.indices, using: &random)] ^= 0xff
                    try Data(bytes).write(to: URL(fileURLWithPath: crawl.store + "/" + name))
                }
                let result = try await Mocra.run(crawl.resume(["--max-pages", "999"]))
                if result.ending == .exited(ExitCode.done) {
                    expectSame(try crawl.urlsOnce(), linkedURLs(origin, 120), "URLs, \(name), seed \(seed)")
                } else {
                    refusals += 1
                    expectEnded(result, ExitCode.disk)
                    // RocksDB reports a table's damaged properties as damage to the MANIFEST.
                    let place = kind == ".sst" ? crawl.store : name
                    expectOneClearLine(result, mentions: [place, "damaged", "verify", "--fresh"])
                }
                try FileManager.default.removeItem(atPath: crawl.state)
            }
        }
        // A clean stop leaves its logs empty. Verdict/outputs.py damages the log of a crawl that was killed.
        #expect((refusals > 0) == (kind != ".log"), "\(refusals) refusals")
    }

    @Test("a damaged crawl.json is reported, and --fresh starts over")
    func brokenPlan() async throws {
        let origin = try linkedPages(120)
        let crawl = try await halfDone(origin)
        let plan = crawl.state + "/crawl.json"
        let sound = try readText(plan)
        let changed = sound.replacingOccurrences(of: "\"delay\" : \"0\"", with: "\"delay\" : \"1\"")
        #expect(changed != sound)
        for text in ["{\"format\":", "", changed] {
            try Data(text.utf8).write(to: URL(fileURLWithPath: plan))
            for arguments in [crawl.resume(), crawl.begin([origin.url()])] {
                let result = try await Mocra.run(arguments)
                expectEnded(result, ExitCode.disk)
                expectOneClearLine(result, mentions: [plan, "--fresh"])
            }
        }
        expectEnded(try await Mocra.run(crawl.begin([origin.url()], ["--fresh"])), ExitCode.done)
        #expect(try crawl.urlsOnce() == linkedURLs(origin, 120))
    }

    private static let mayMount = unsafe access("/usr/bin/unshare", X_OK) == 0 && geteuid() == 0

    @Test(
        "a crawl exits with 5 on a full disk, and a resume completes once space is freed",
        .enabled(if: mayMount, "mounting takes root and unshare(1)"),
        arguments: TestSize.pick([200], full: [200, 900, 1_400]))
    func fullDisk(roomKiB: Int) async throws {
        let pages = 2_000
        let origin = try linkedPages(pages)
        let crawl = try KeptCrawl()
        let disk = crawl.directory.file("disk")
        try FileManager.default.createDirectory(atPath: disk, withIntermediateDirectories: false)
        // The mount disappears with the namespace, so the script copies the results out. The state's copy of
        // an installed suffix list would not fit, and the crawl would then not begin.
        let script = """
            export MOCRA_PUBLIC_SUFFIX_LIST="$DISK.dat"
            printf 'com\\n// ===END ICANN DOMAINS===\\n' > "$MOCRA_PUBLIC_SUFFIX_LIST"
            mount -t tmpfs -o size=32m none "$DISK"
            head -c $((32 * 1024 * 1024 - ROOM * 1024)) /dev/zero > "$DISK/ballast"
            try() { name=$1; shift; code=0; "$MOCRA" "$@" || code=$?; echo "$name $code"; }
            try first "$@"
            try full crawl --resume "$DISK/state" --quiet
            rm "$DISK/ballast"
            try free crawl --resume "$DISK/state" --quiet
            cp "$DISK/items.jsonl" "$OUTPUT"
            """
        let arguments = [
            "crawl", origin.url(), "-o", disk + "/items.jsonl", "--state", disk + "/state", "--allow-private",
            "--delay", "0", "--concurrency", "8", "--quiet", "--disk-reserve", "0",
        ]
        let result = try await run(
            "/usr/bin/unshare", ["--mount", "/bin/sh", "-ec", script, "sh"] + arguments,
            environment: [
                "DISK": disk, "MOCRA": try Mocra.binary(), "ROOM": "\(roomKiB)", "OUTPUT": crawl.output,
            ], withinMs: 120_000)
        expectEnded(result, 0)
        let codes = result.standardOutput.split(separator: "\n")
        #expect(
            codes == ["first \(ExitCode.disk)", "full \(ExitCode.disk)", "free \(ExitCode.done)"],
            "\(result.standardError)")
        let told = result.standardError.split(separator: "\n")
        #expect(told.count == 2 && told.allSatisfy { $0.contains("pace") || $0.contains("full") }, "\(told)")
        #expect(told.first?.contains("--resume") == true, "\(told)")
        expectSame(try crawl.urlsOnce(), linkedURLs(origin, pages), "URLs")
    }

    /// Creates a file that fills the disk except for `leavingBytes`, and returns its size.
    private func fill(_ path: String, leavingBytes: Int) throws -> Int {
        let descriptor = unsafe open(path, O_WRONLY | O_CREAT | O_CLOEXEC, 0o600)
        guard descriptor >= 0 else { throw TestSupportError("\(path) cannot be made: \(errno)") }
        defer { close(descriptor) }
        var status = statvfs()
        guard unsafe fstatvfs(descriptor, &status) == 0 else {
            throw TestSupportError("no statvfs: \(errno)")
        }
        let bytes = Int(status.f_bavail * status.f_frsize) - leavingBytes
        let failure = posix_fallocate(descriptor, 0, off_t(bytes))
        guard failure == 0 else { throw TestSupportError("\(bytes) bytes cannot be taken: \(failure)") }
        return bytes
    }

    @Test(
        "a crawl pauses on a nearly full disk, and continues once space is freed",
        .enabled(if: mayMount, "mounting takes root and unshare(1)"))
    func pause() async throws {
        let pages = 3_000
        let origin = try linkedPages(pages)
        let crawl = try KeptCrawl()
        let disk = crawl.directory.file("disk")
        try FileManager.default.createDirectory(atPath: disk, withIntermediateDirectories: false)
        let arguments = [
            "crawl", origin.url(), "-o", disk + "/items.jsonl", "--state", disk + "/state", "--allow-private",
            "--delay", "1", "--concurrency", "4", "--quiet", "--json", "--disk-reserve", "32Mi",
        ]
        // The script copies the items out of the mount namespace after mocra exits.
        let script = """
            mount -t tmpfs -o size=256m none "$DISK"
            code=0; "$MOCRA" "$@" || code=$?
            cp "$DISK/items.jsonl" "$OUTPUT"
            exit $code
            """
        let process = try RunningProcess(
            "/usr/bin/unshare", ["--mount", "/bin/sh", "-ec", script, "sh"] + arguments,
            environment: ["DISK": disk, "MOCRA": try Mocra.binary(), "OUTPUT": crawl.output])
        #expect(try await eventually { origin.requests.count > 100 })
        // The disk is mounted only in that process's namespace.
        let ballast = "/proc/\(process.pid)/root\(disk)/ballast"
        let filled = try fill(ballast, leavingBytes: 16 << 20)
        #expect(filled > 0)
        #expect(try await eventually { process.standardError.contains("the crawl is paused until") })
        #expect(origin.requests.count < pages && process.isRunning)
        try FileManager.default.removeItem(atPath: ballast)
        let ending = try await process.ended(withinMs: 120_000)
        #expect(ending == .exited(ExitCode.done), "\(process.standardError)")
        #expect(process.standardError.contains("resuming the crawl"))
        #expect(process.standardOutput.contains("the crawl paused once"))
        expectSame(try crawl.urlsOnce(), linkedURLs(origin, pages), "URLs")
        #expect(origin.requests.count { $0.target.hasPrefix("/page/") } == pages, "a page was fetched twice")
    }
}

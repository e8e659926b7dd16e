import FoundationEssentials
import Glibc
import MocraFastPath
import Synchronization

/// The files of one output, in any format: where they are, how far they are committed, and when a part ends.
///
/// A part is finished by a commit whose position is the start of the next part. The manifest lists it once
/// that position is stored. From then on it belongs to the user, and nothing reads it again.
///
/// Isolation: any thread.
package final class OutputFiles: Sendable {
    /// A change to the run's record that does not come with a commit of items.
    package enum Update: Sendable {
        /// The new `end`, which may wait for the store's next write.
        case progress
        /// The new `end` and the finished parts, durably.
        case boundary
        /// The digest of a Parquet file that is about to get its final name, durably.
        case whole(digest: UInt64)
    }

    private struct State {
        /// Nil without a manifest.
        var run: String?
        var end: FileEnd?
        var announced: [Int: FinishedPart] = [:]
        var unannounced: [FinishedPart] = []
        /// Stays open for its `WriterMark`, because no other file is between two parts.
        var manifest: FileDescriptor?
        var isComplete: Bool = false
        var ageMs: Int?
        var hasOpenPart: Bool = false
        var isDue: Bool = false
        var ageTimer: Task<Void, Never>?
    }

    /// The size limit of parts that end only by age.
    package static let partBytesMax: Int = 500_000_000_000
    package static let partAgesMs: ClosedRange<Int> = 100...86_400_000

    /// The path as given.
    package let path: String
    package let format: String
    /// The same for all spellings of `path`, with `*` for a part's number.
    package let place: String
    package let rotateBytes: Int?
    /// Nil for a single file.
    package let numbered: NumberedFiles?
    package let isAppending: Bool
    /// Stores an update, and blocks for a durable one. Nil without a record.
    package let onUpdate: CallbackSlot<@Sendable (Update) -> SinkError?> = CallbackSlot()
    /// Called when the open part reaches its age. Whoever commits must then do so, even without new items.
    package let onDue: CallbackSlot<@Sendable () -> Void> = CallbackSlot()
    private let state: Mutex<State> = Mutex(State())
    /// Orders the writes of the manifest, and holds the timer for the next one.
    private let manifestTimer: Mutex<Task<Void, Never>?> = Mutex(nil)
    private let counter: Mutex<PartCounter?> = Mutex(nil)

    package init(path: String, format: String, rotateBytes: Int?, appending: Bool) {
        self.path = path
        self.format = format
        self.rotateBytes = rotateBytes
        isAppending = appending
        numbered = rotateBytes.map { _ in NumberedFiles(path) }
        place = numbered?.place ?? (path == "-" ? path : Self.resolved(path) ?? path)
    }

    deinit { state.withLock { $0.ageTimer?.cancel() } }

    /// The absolute path without symbolic links, whether or not the file exists. Nil without its directory.
    package static func resolved(_ path: String) -> String? {
        if exists(path) { return FilePaths.resolved(path) }
        var target = path
        // Linux also follows at most 40 symbolic links.
        for _ in 0..<40 {
            guard let link = try? FileManager.default.destinationOfSymbolicLink(atPath: target) else { break }
            target = link.hasPrefix("/") ? link : FilePaths.folder(of: target) + "/" + link
        }
        return FilePaths.resolved(FilePaths.folder(of: target)).map {
            ($0 == "/" ? "" : $0) + "/" + (target.split(separator: "/").last ?? "")
        }
    }

    package static func exists(_ path: String) -> Bool { unsafe access(path, F_OK) == 0 }

    package func path(_ number: Int) -> String { numbered?.path(number) ?? path }

    /// `place`, unless the output is a pipe or a device.
    package var diskPath: String? {
        var status = stat()
        let isSpecial = unsafe stat(place, &status) == 0 && status.st_mode & S_IFMT != S_IFREG
        return path == "-" || isSpecial || place.hasPrefix("/dev/std") || place.hasPrefix("/dev/fd/")
            ? nil : place
    }

    package var run: String? { state.withLock { $0.run } }
    package var end: FileEnd? { state.withLock { $0.end } }
    package var unannounced: [FinishedPart] { state.withLock { $0.unannounced } }

    /// Whether a missing file can be created later. A resume that is refused must leave no empty one behind.
    var canOpenLater: Bool {
        isAppending && path != "-" && (numbered != nil || !Self.exists(path))
            && (unsafe access(FilePaths.folder(of: path), W_OK) == 0)
    }

    // MARK: Starting

    package func setPartAge(ms: Int?) { state.withLock { $0.ageMs = ms } }

    /// Continues the part numbers of the earlier runs that were given this directory.
    package func countParts(in directory: String) throws(SinkError) {
        guard numbered != nil else { return }
        let stored = try PartCounter(of: path, in: directory)
        counter.withLock { $0 = stored }
    }

    /// Gives the files to a run, with what its store knows. Call it before the first write.
    package func assign(to run: String, end: FileEnd? = nil, parts: [FinishedPart] = []) {
        state.withLock { state in
            state.run = run
            state.end = end
            for part in parts { state.announced[part.number] = part }
        }
    }

    /// The run that has written the manifest beside the parts.
    package var manifestRun: String? { numbered == nil ? nil : PartManifest(of: path)?.run }

    /// Throws if another run has taken the series over, even though the open part may not show that.
    package func requireOwnManifest() throws(SinkError) {
        guard let owner = manifestRun, owner != run else { return }
        throw .refused(
            place: place.debugDescription,
            reason:
                "another crawl has written these parts since: move them and their manifest away, or resume"
                + " with another output")
    }

    /// Throws if appended items would damage what a file already has.
    package func requireOpenEnd() throws(SinkError) {
        let file = try ExistingFile(path(firstNumber()))
        guard file.size > 0 else { return }
        let hasLines = ["jsonl", "csv", "tsv"].contains(format) && OutputCompression(path: path) == .none
        let isTorn = try file.lastBytes(before: file.size).last != UInt8(ascii: "\n") && hasLines
        guard format == "json" || isTorn else { return }
        let cause = isTorn ? "its last line has no line break" : "a JSON array cannot follow its content"
        throw .refused(
            place: file.path.debugDescription, reason: cause + ": move it away, or resume with another output"
        )
    }

    /// The part with which an output without a stored position starts.
    ///
    /// - Parameter others: The numbers of parts that exist under a temporary name.
    package func firstNumber(others: [Int] = []) -> Int {
        guard let numbered else { return 0 }
        guard isAppending else { return 1 }
        let listed = PartManifest(of: path)?.finishedParts(in: numbered).map(\.number) ?? []
        let counted = counter.withLock { $0?.last ?? 0 }
        let finished = listed + [counted] + state.withLock { Array($0.announced.keys) }
        return max((numbered.numbers() + others).max() ?? 1, (finished.max() ?? 0) + 1)
    }

    /// Writes the run's first manifest, which lists all parts before the open one.
    package func begin(at number: Int) throws(SinkError) {
        guard let numbered, run != nil else { return }
        try counter.withLock { counter throws(SinkError) in try counter?.raise(to: number - 1) }
        var parts = state.withLock { $0.announced }
        if parts.count < number - 1 {
            for part in PartManifest(of: path)?.finishedParts(in: numbered) ?? [] {
                parts[part.number] = parts[part.number] ?? part
            }
            for found in numbered.numbers() where found < number && parts[found] == nil {
                parts[found] = FinishedPart(
                    number: found, items: nil, bytes: try ExistingFile(path(found)).size)
            }
        }
        state.withLock { [parts] in $0.announced = parts.filter { $0.key < number } }
        try writeManifest()
    }

    // MARK: Parts

    /// The open part has content, so its age counts.
    package func noteContent() {
        guard numbered != nil else { return }
        state.withLock { state in
            guard !exchange(&state.hasOpenPart, with: true), let ageMs = state.ageMs else { return }
            state.ageTimer = Task.detached { [weak self] in
                guard (try? await Task.sleep(for: .milliseconds(ageMs))) != nil else { return }
                if let self, endPart() { onDue.callback?() }
            }
        }
    }

    /// Makes the next commit finish the open part. Returns false if there is none.
    package func endPart() -> Bool {
        state.withLock { state in
            state.isDue = state.hasOpenPart
            return state.isDue
        }
    }

    /// Whether the open part must end at this size.
    package func isFull(bytes: Int = 0) -> Bool {
        guard let rotateBytes else { return false }
        return state.withLock { $0.hasOpenPart && ($0.isDue || bytes >= rotateBytes) }
    }

    /// The open part is complete and durable.
    package func finished(_ part: FinishedPart) {
        state.withLock { state in
            state.unannounced.append(part)
            state.hasOpenPart = false
            state.isDue = false
            state.ageTimer.take()?.cancel()
        }
    }

    package func committed(_ end: FileEnd) { state.withLock { $0.end = end } }

    package func store(_ update: Update) throws(SinkError) {
        if let error = onUpdate.callback?(update) { throw error }
    }

    // MARK: The manifest

    /// Adds the finished parts to the manifest.
    package func announce() throws(SinkError) {
        let last = unannounced.last?.number ?? 0
        try counter.withLock { counter throws(SinkError) in try counter?.raise(to: last) }
        let count = state.withLock { state -> Int? in
            guard !state.unannounced.isEmpty else { return nil }
            for part in exchange(&state.unannounced, with: []) { state.announced[part.number] = part }
            return state.announced.count
        }
        guard let pauseMs = count.map(PartManifest.pauseMs) else { return }
        guard pauseMs > 0 else { return try writeManifest() }
        manifestTimer.withLock { timer in
            guard timer == nil else { return }
            timer = Task.detached { [self] in
                guard (try? await Task.sleep(for: .milliseconds(pauseMs))) != nil else { return }
                // `close` writes it again, and reports an error that lasts.
                await BlockingPool.disk.run { [self] in _ = try? writeManifest(isDelayed: true) }
            }
        }
    }

    package func setComplete(_ isComplete: Bool) { state.withLock { $0.isComplete = isComplete } }

    /// Writes the last manifest, once the files are closed without an error.
    package func close() throws(SinkError) {
        defer { state.withLock { $0.manifest = nil } }
        try writeManifest(isComplete: state.withLock { $0.isComplete })
    }

    private func writeManifest(isComplete: Bool = false, isDelayed: Bool = false) throws(SinkError) {
        guard let numbered, let run else { return }
        try manifestTimer.withLock { timer throws(SinkError) in
            if isDelayed, timer == nil { return }
            timer.take()?.cancel()
            let parts = state.withLock { $0.announced }.values.sorted { $0.number < $1.number }
            let file = try PartManifest(parts, in: numbered, run: run, format: format, isComplete: isComplete)
                .write(for: path)
            state.withLock { $0.manifest = file }
        }
    }
}

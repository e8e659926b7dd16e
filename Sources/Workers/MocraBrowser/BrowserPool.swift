import MocraConfiguration
import MocraFastPath

/// Lends browsers to pages, one page at a time each. Every request of a browser therefore belongs to a known
/// page, and killing it costs no other.
actor BrowserPool {
    private static let idleMsMax: Int = 30_000
    private static let startMsMax: Int = 60_000
    private static let startAttempts: Int = 3

    private let settings: BrowserSettings
    /// The most recently used is last.
    private var idle: [(process: BrowserProcess, since: LoopInstant)] = []
    private var lentCount = 0
    private var waiters: [(id: Int, turn: AsyncStream<Void>.Continuation)] = []
    private var lastWaiter = 0
    private var isReaping = false

    init(_ settings: BrowserSettings) { self.settings = settings }

    deinit { for entry in idle { entry.process.end(.cancelled) } }

    /// Waits for a browser, which the caller must give back.
    func take(if isWanted: @Sendable () async -> Bool) async throws(RenderFailure) -> BrowserProcess {
        try await waitForTurn()
        do throws(RenderFailure) {
            guard !Task.isCancelled, await isWanted() else { throw RenderFailure.cancelled }
            while let entry = idle.popLast() {
                if entry.process.ending == nil { return entry.process }
            }
            return try await start()
        } catch {
            passTurnOn()
            throw error
        }
    }

    func giveBack(_ process: BrowserProcess) {
        if process.pages >= settings.pagesMax { process.end(.cancelled) }
        if process.ending == nil { idle.append((process, .now())) }
        passTurnOn()
        scheduleReaping()
    }

    private func waitForTurn() async throws(RenderFailure) {
        guard lentCount >= settings.browsersMax else {
            lentCount += 1
            return
        }
        let (turns, turn) = AsyncStream.makeStream(of: Void.self)
        lastWaiter += 1
        let id = lastWaiter
        waiters.append((id, turn))
        for await _ in turns {}
        guard let index = waiters.firstIndex(where: { $0.id == id }) else { return }
        waiters.remove(at: index)
        throw .cancelled
    }

    private func passTurnOn() {
        if waiters.isEmpty { lentCount -= 1 } else { waiters.removeFirst().turn.finish() }
    }

    private func start() async throws(RenderFailure) -> BrowserProcess {
        let command = try await BlockingPool.disk.run { [settings] () throws(RenderFailure) in
            try BrowserCommand(settings)
        }
        var reason = ""
        for _ in 0..<Self.startAttempts where !Task.isCancelled {
            do throws(RenderFailure) {
                return try await Self.start(command)
            } catch {
                reason = error.message
            }
        }
        if Task.isCancelled { throw .cancelled }
        throw command.failure(reason)
    }

    private static func start(_ command: BrowserCommand) async throws(RenderFailure) -> BrowserProcess {
        let process = try BrowserProcess(command)
        let limit = Task {
            // Cancelled once the browser has replied.
            guard (try? await Task.sleep(for: .milliseconds(startMsMax))) != nil else { return }
            process.end(RenderFailure(.hang, "no reply within \(HumanText.duration(ms: startMsMax))"))
        }
        defer { limit.cancel() }
        do throws(RenderFailure) {
            // On the browser's own session, this also pauses the requests of pop-ups and workers.
            try await process.call("Fetch.enable")
        } catch {
            process.end(error)
            throw error
        }
        return process
    }

    private func scheduleReaping() {
        guard !isReaping, !idle.isEmpty else { return }
        isReaping = true
        Task.detached { [weak self] in
            // Nothing cancels this task.
            try? await Task.sleep(for: .milliseconds(Self.idleMsMax / 3))
            await self?.reap()
        }
    }

    private func reap() {
        while let first = idle.first, first.since.milliseconds(to: .now()) >= Self.idleMsMax {
            idle.removeFirst().process.end(.cancelled)
        }
        isReaping = false
        scheduleReaping()
    }
}

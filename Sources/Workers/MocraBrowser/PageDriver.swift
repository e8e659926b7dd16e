import MocraConfiguration
import MocraFastPath

/// Waits for a loaded page, and performs actions on it.
struct PageDriver {
    private static let pollMs: Int = 25

    private let process: BrowserProcess
    private let session: String
    private let network: PageNetwork
    private let watchdog: Watchdog
    private let settings: BrowserSettings
    private let deadline: LoopInstant
    private let interruptions: PageInterruptions
    private let input: InputDevices
    private var world: ScriptWorld
    /// Set once the DOM has kept changing for a whole wait. Later waits watch only the network.
    private var isRestless = false
    private(set) var gaps: [PageGap] = []
    private(set) var result = RenderResult()

    init(
        _ process: BrowserProcess, session: String, frame: String, _ network: PageNetwork,
        _ interruptions: PageInterruptions, _ watchdog: Watchdog, _ settings: BrowserSettings
    ) {
        (self.process, self.session, self.interruptions) = (process, session, interruptions)
        input = InputDevices(process: process, session: session, watchdog: watchdog)
        world = ScriptWorld(process, session: session, frame: frame, watchdog)
        self.network = network
        self.watchdog = watchdog
        self.settings = settings
        deadline = LoopInstant.now().advanced(byMs: settings.timeoutMs)
    }

    private mutating func note(_ gap: PageGap) { if !gaps.contains(gap) { gaps.append(gap) } }

    // MARK: Waits

    /// Waits until the network and the DOM have been quiet, or marks the page as unsettled.
    ///
    /// - Parameter awaitsTimers: Whether to wait for the timers that are then pending. Later ones do not
    ///   count, because clocks and carousels always have one.
    mutating func settle(awaitsTimers: Bool = true) async throws(RenderFailure) {
        let begunAt = LoopInstant.now()
        let limit = min(deadline, begunAt.advanced(byMs: settings.waitMs))
        var (wasNetworkQuiet, wasQuiet) = (false, false)
        while LoopInstant.now() < limit {
            var waitMs = Self.pollMs
            let before = await network.activity
            if before.hasRedirected { return }
            // The probe also shows the watchdog that the page responds.
            if before.inFlight == 0 {
                let askedAt = LoopInstant.now()
                let domMs = try await world.run(PageScripts.idleTime)?.int ?? 0
                let after = await network.activity
                let networkMs = after.inFlight > 0 ? 0 : max(after.lastAt, begunAt).milliseconds(to: .now())
                wasNetworkQuiet = networkMs >= settings.quietMs
                let idleMs = isRestless ? networkMs : min(domMs, networkMs)
                if idleMs < settings.quietMs {
                    waitMs = max(waitMs, settings.quietMs - idleMs)
                } else {
                    // A slow reply means a busy page or machine, whose next request may be on its way.
                    waitMs = askedAt.milliseconds(to: .now())
                    if wasQuiet { return }
                    if awaitsTimers { waitMs = max(waitMs, try await pendingTimersMs()) }
                    if waitMs < Self.pollMs { return }
                    wasQuiet = true
                }
            }
            try await pause(ms: min(waitMs, LoopInstant.now().milliseconds(to: limit)))
        }
        isRestless = isRestless || wasNetworkQuiet
        result.isSettled = false
        note(.unsettled)
    }

    /// The time until the page's short timers have fired, and a quiet period has followed.
    private func pendingTimersMs() async throws(RenderFailure) -> Int {
        guard settings.timerMs > 0 else { return 0 }
        let reply = try await process.send("Runtime.evaluate", session: session) {
            $0.field("expression", PageScripts.lastTimer)
        }
        // The page can forge the value.
        guard case .result(let outcome) = reply, let ms = outcome["result"]?["value"]?.int else { return 0 }
        return max(0, min(ms, settings.timerMs) + settings.quietMs)
    }

    private func pause(ms: Int) async throws(RenderFailure) {
        var leftMs = ms
        while leftMs > 0 {
            // Cancellation ends the browser.
            try? await Task.sleep(for: .milliseconds(min(leftMs, 1_000)))
            if let ending = process.ending { throw ending }
            await watchdog.noteProgress()
            leftMs -= 1_000
        }
    }

    /// Repeats a script until it returns something.
    private mutating func waitFor(_ script: String, _ action: BrowserAction) async throws(RenderFailure)
        -> JSONNode
    {
        let limit = min(deadline, LoopInstant.now().advanced(byMs: settings.waitMs))
        while true {
            if let value = try await world.run(script, action) { return value }
            guard LoopInstant.now() < limit else {
                throw ScriptWorld.failure(action, "found no matching element within the time limit")
            }
            try await pause(ms: 4 * Self.pollMs)
        }
    }

    // MARK: Actions

    mutating func perform(_ action: BrowserAction) async throws(RenderFailure) {
        await interruptions.beginActions()
        if action.kind != .wait { _ = try await world.run(PageScripts.keepFormsInTab) }
        switch action.kind {
        case .wait:
            _ = try await waitFor(PageScripts.exists, action)
            try await pause(ms: action.pauseMs ?? 0)
        case .click: try await input.click(at: try await waitFor(PageScripts.clickPoint, action))
        case .fill: try await fill(action)
        case .press: try await input.press(action)
        case .evaluate: try await evaluate(action)
        case .scroll, .more: try await repeatWhileGrowing(action)
        }
        if action.kind != .scroll, action.kind != .more { try await settle() }
        guard let url = await interruptions.takeNewTab() else { return }
        // Follow a new tab only after these actions. After `scroll` or `more`, leaving would lose the list's
        // rows, and during `wait` the page has opened the tab by itself.
        guard [.click, .press, .evaluate, .fill].contains(action.kind) else { return note(.newTab) }
        _ = try await world.run(PageScripts.navigate, texts: [url.href])
        try await settle()
    }

    private mutating func repeatWhileGrowing(_ action: BrowserAction) async throws(RenderFailure) {
        for round in 0..<max(0, action.roundsMax) {
            guard LoopInstant.now() < deadline else { break }
            _ = try await world.run(ListScripts.mark, action)
            if try await !askForMore(action) {
                // The page may hide its button while it loads.
                if try await pendingTimersMs() > 0 { try await settle() }
                guard try await askForMore(action) else {
                    if round == 0, try await world.run(PageScripts.exists, action) == nil {
                        note(.noButton(selector: action.subject))
                    }
                    return
                }
            }
            try await settle(awaitsTimers: false)
            var change = try await world.run(ListScripts.change, action)
            if change?["hasRows"]?.bool != true, try await pendingTimersMs() > 0 {
                try await settle()
                change = try await world.run(ListScripts.change, action)
            }
            if change?["isReplaced"]?.bool == true { note(.replaced) }
            guard change?["hasGrown"]?.bool == true else { return }
        }
        if action.kind == .more, try await world.run(PageScripts.exists, action) == nil { return }
        result.isSettled = false
        note(.unfinished(action.kind))
    }

    /// Scrolls to the end, or clicks the button. False if there is no usable button.
    private mutating func askForMore(_ action: BrowserAction) async throws(RenderFailure) -> Bool {
        guard action.kind == .more else {
            while try await waitFor(ListScripts.scroll, action).bool == false, LoopInstant.now() < deadline {}
            return true
        }
        guard let point = try await world.run(PageScripts.clickPoint, action) else { return false }
        try await input.click(at: point)
        return true
    }

    private mutating func fill(_ action: BrowserAction) async throws(RenderFailure) {
        if try await waitFor(PageScripts.fill, action)["needsKeys"]?.bool == true {
            try await input.type(action.value ?? "")
        }
        if action.appends != true { _ = try await world.run(PageScripts.commitField) }
    }

    private mutating func evaluate(_ action: BrowserAction) async throws(RenderFailure) {
        let window = try await process.call("Runtime.evaluate", session: session) {
            $0.field("expression", "window")
        }
        let reply = try await world.call(
            PageScripts.evaluate(action.subject), ScriptWorld.Arguments(action: action)
        ) {
            $0.field("objectId", window["result"]?["objectId"]?.text ?? "")
        }
        switch reply {
        case .rejected(let reason): throw ScriptWorld.failure(action, reason)
        case .result(let outcome):
            let value = try ScriptWorld.value(of: outcome, action)
            if let name = action.value { result.values[name] = value }
        }
    }

    // MARK: Reading

    mutating func location() async throws(RenderFailure) -> WebURL? {
        // A script would wait for the navigation.
        guard await !network.activity.isNavigating else { return nil }
        return try await world.run(PageScripts.location).flatMap { try? WebURL($0.text) }
    }

    mutating func hasStorage() async throws(RenderFailure) -> Bool {
        // A script would wait for the navigation.
        await network.cancelNavigation()
        return try await world.run(PageScripts.hasStorage)?.bool == true
    }

    /// A navigation can take the document away, so this tries again in the next one.
    mutating func snapshot(of job: RenderJob) async throws(RenderFailure) -> JSONNode {
        let (length, files) = (job.bodyBytesMax, await network.files.map(\.href))
        let reader = FrameReader(process: process, session: session, watchdog: watchdog)
        for (frame, url) in await network.foreignFrames where job.isInScope(url) {
            try await reader.attach(frame, to: world, length: length)
        }
        for _ in 0..<10 {
            if let value = try await world.run(DOMScripts.snapshot, length: length, texts: files) {
                return value
            }
            await network.cancelNavigation()
            try await pause(ms: 4 * Self.pollMs)
        }
        throw RenderFailure(.page, "the page keeps navigating")
    }
}

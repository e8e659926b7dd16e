import MocraConfiguration
import MocraFastPath

/// Waits for a loaded page, and performs actions on it.
struct PageDriver {
    private static let pollMs: Int = 25

    private let process: BrowserProcess
    private let session: String
    private let frame: String
    private let network: PageNetwork
    private let watchdog: Watchdog
    private let settings: BrowserSettings
    private let deadline: LoopInstant
    /// The execution context of mocra's scripts in the current document.
    private var world: Int?
    /// Set once the DOM has kept changing for a whole wait. Later waits watch only the network.
    private var isRestless = false
    private(set) var gaps: [PageGap] = []
    private(set) var result = RenderResult()

    init(
        _ process: BrowserProcess, session: String, frame: String, _ network: PageNetwork,
        _ watchdog: Watchdog, _ settings: BrowserSettings
    ) {
        (self.process, self.session, self.frame) = (process, session, frame)
        (self.network, self.watchdog, self.settings) = (network, watchdog, settings)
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
            // The probe also shows the watchdog that the page responds.
            if before.inFlight == 0 {
                let askedAt = LoopInstant.now()
                let domMs = try await run(PageScripts.idleTime)?.int ?? 0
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
            if let value = try await run(script, action) { return value }
            guard LoopInstant.now() < limit else {
                throw Self.failure(action, "found no matching element within the time limit")
            }
            try await pause(ms: 4 * Self.pollMs)
        }
    }

    // MARK: Actions

    mutating func perform(_ action: BrowserAction) async throws(RenderFailure) {
        switch action.kind {
        case .wait:
            _ = try await waitFor(PageScripts.exists, action)
            try await pause(ms: action.pauseMs ?? 0)
        case .click: try await click(at: try await waitFor(PageScripts.clickPoint, action))
        case .fill: _ = try await waitFor(PageScripts.fill, action)
        case .press: try await press(action)
        case .evaluate: try await evaluate(action)
        case .scroll, .more: return try await repeatWhileGrowing(action)
        }
        try await settle()
    }

    private mutating func repeatWhileGrowing(_ action: BrowserAction) async throws(RenderFailure) {
        for round in 0..<max(0, action.roundsMax) {
            guard LoopInstant.now() < deadline else { break }
            _ = try await run(ListScripts.mark)
            if try await !askForMore(action) {
                // The page may hide its button while it loads.
                if try await pendingTimersMs() > 0 { try await settle() }
                guard try await askForMore(action) else {
                    if round == 0, try await run(PageScripts.exists, action) == nil {
                        note(.noButton(selector: action.subject))
                    }
                    return
                }
            }
            try await settle(awaitsTimers: false)
            var change = try await run(ListScripts.change)
            if change?["hasRows"]?.bool != true, try await pendingTimersMs() > 0 {
                try await settle()
                change = try await run(ListScripts.change)
            }
            if change?["isReplaced"]?.bool == true { note(.replaced) }
            guard change?["hasGrown"]?.bool == true else { return }
        }
        if action.kind == .more, try await run(PageScripts.exists, action) == nil { return }
        result.isSettled = false
        note(.unfinished(action.kind))
    }

    /// Scrolls to the end, or clicks the button. False if there is no usable button.
    private mutating func askForMore(_ action: BrowserAction) async throws(RenderFailure) -> Bool {
        guard action.kind == .more else {
            while try await waitFor(ListScripts.scroll, action).bool == false, LoopInstant.now() < deadline {}
            return true
        }
        guard let point = try await run(PageScripts.clickPoint, action) else { return false }
        try await click(at: point)
        return true
    }

    private func click(at point: JSONNode) async throws(RenderFailure) {
        guard let x = point["x"]?.double, let y = point["y"]?.double else { return }
        for type in ["mousePressed", "mouseReleased"] {
            try await process.call("Input.dispatchMouseEvent", session: session) { message in
                message.field("type", type)
                message.field("x", x)
                message.field("y", y)
                message.field("button", "left")
                message.field("clickCount", 1)
            }
        }
    }

    private func press(_ action: BrowserAction) async throws(RenderFailure) {
        let key = action.subject
        guard let code = BrowserAction.keyCodes[key] else { throw Self.failure(action, "no such key") }
        let text: String? = ["Enter": "\r", "Space": " "][key]
        for type in ["keyDown", "keyUp"] {
            try await process.call("Input.dispatchKeyEvent", session: session) { message in
                message.field("type", type)
                message.field("key", key == "Space" ? " " : key)
                message.field("code", key)
                message.field("windowsVirtualKeyCode", code)
                if type == "keyDown", let text { message.field("text", text) }
            }
        }
    }

    private mutating func evaluate(_ action: BrowserAction) async throws(RenderFailure) {
        let window = try await process.call("Runtime.evaluate", session: session) {
            $0.field("expression", "window")
        }
        let reply = try await call(PageScripts.evaluate(action.subject), action) {
            $0.field("objectId", window["result"]?["objectId"]?.text ?? "")
        }
        switch reply {
        case .rejected(let reason): throw Self.failure(action, reason)
        case .result(let outcome):
            let value = try Self.value(of: outcome, action)
            if let name = action.value { result.values[name] = value }
        }
    }

    /// A navigation can take the document away, so this tries again in the next one.
    mutating func snapshot(length: Int) async throws(RenderFailure) -> JSONNode {
        for _ in 0..<10 {
            if let value = try await run(PageScripts.snapshot, length: length) { return value }
            await network.cancelNavigation()
            try await pause(ms: 4 * Self.pollMs)
        }
        throw RenderFailure(.page, "the page keeps navigating")
    }

    // MARK: Scripts

    /// Runs one of `PageScripts`. Nil if it returns null, or its document is gone.
    private mutating func run(_ script: String, _ action: BrowserAction? = nil, length: Int = 0)
        async throws(RenderFailure) -> JSONNode?
    {
        // The first attempt may find that the world has ended with its document.
        for _ in 0..<2 {
            if world == nil {
                let reply = try await process.send("Page.createIsolatedWorld", session: session) { [frame] in
                    $0.field("frameId", frame)
                    $0.field("worldName", "mocra")
                }
                if case .result(let created) = reply { world = created["executionContextId"]?.int }
            }
            guard let id = world else { return nil }
            let reply = try await call(script, action, length: length) { $0.field("executionContextId", id) }
            if case .result(let outcome) = reply { return try Self.value(of: outcome, action) }
            world = nil
        }
        return nil
    }

    private func call(
        _ script: String, _ action: BrowserAction?, length: Int = 0, target: (inout JSONWriter) -> Void
    ) async throws(RenderFailure) -> BrowserProcess.Reply {
        let reply = try await process.send("Runtime.callFunctionOn", session: session) { message in
            target(&message)
            message.field("functionDeclaration", script)
            message.field("returnByValue", true)
            message.field("awaitPromise", true)
            message.key("arguments")
            message.beginArray()
            message.beginObject()
            message.key("value")
            Self.writeArguments(action, length: length, to: &message)
            message.endObject()
            message.endArray()
        }
        await watchdog.noteProgress()
        return reply
    }

    private static func writeArguments(_ action: BrowserAction?, length: Int, to message: inout JSONWriter) {
        message.beginObject()
        message.field("length", length)
        if let action {
            if action.kind != .evaluate { message.field("selector", action.subject) }
            message.field("value", action.value)
            if let origins = action.origins {
                message.field("origins", origins)
            } else {
                message.key("origins")
                message.null()
            }
            message.key("args")
            message.beginObject()
            for (name, value) in action.arguments { message.field(name, value) }
            message.endObject()
        }
        message.endObject()
    }

    private static func value(of outcome: JSONNode, _ action: BrowserAction?) throws(RenderFailure)
        -> JSONNode?
    {
        if let details = outcome["exceptionDetails"] {
            let text = details["exception"]?["description"]?.text ?? details["text"]?.text ?? ""
            throw failure(action, HumanText.printable(String(text.prefix { $0 != "\n" })))
        }
        return outcome["result"]?["value"].flatMap { $0.isNull ? nil : $0 }
    }

    private static func failure(_ action: BrowserAction?, _ reason: String) -> RenderFailure {
        guard let action else { return RenderFailure(.page, "the page could not be read: \(reason)") }
        let subject = HumanText.printable(action.subject, charactersMax: 80)
        return RenderFailure(.page, "action \(action.kind.rawValue) \"\(subject)\": \(reason)")
    }
}

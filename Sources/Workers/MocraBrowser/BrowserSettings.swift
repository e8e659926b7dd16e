import MocraConfiguration

/// The keys of `[downloaders.browser]`.
struct BrowserSettings: Sendable {
    let executable: String?
    let usesSandbox: Bool
    let usesNetworkNamespace: Bool
    /// The memory limit of one browser, including all its processes.
    let memoryBytesMax: Int
    /// A browser is replaced after this many pages.
    let pagesMax: Int
    /// How long the network and the DOM must be idle.
    let quietMs: Int
    /// Rendering waits for a page's JavaScript timers whose delay is at most this long.
    let timerMs: Int
    /// The longest wait for the page to settle, for a selector, and for a script.
    let waitMs: Int
    /// After this time a page gets no more waits or actions.
    let timeoutMs: Int
    let isConfigured: Bool
    private let browsers: Int?

    init(_ keys: inout ComponentSettings) {
        executable = keys.string("executable")
        browsers = keys.integer("browsers", in: 1...256)
        let sandbox = keys.boolean("sandbox")
        let namespace = keys.boolean("network_namespace")
        let memoryMb = keys.integer("memory_mb", in: 256...65_536)
        let pages = keys.integer("recycle_pages", in: 1...1_000_000)
        let quiet = keys.integer("quiet_ms", in: 10...60_000)
        let timer = keys.integer("timer_ms", in: 0...60_000)
        let wait = keys.integer("wait_ms", in: 100...600_000)
        let timeout = keys.integer("timeout_ms", in: 100...3_600_000)
        (usesSandbox, usesNetworkNamespace) = (sandbox ?? true, namespace ?? true)
        (memoryBytesMax, pagesMax) = ((memoryMb ?? 1_024) << 20, pages ?? 200)
        quietMs = quiet ?? 500
        waitMs = wait ?? 15_000
        timeoutMs = timeout ?? 120_000
        timerMs = timer ?? 3_000
        isConfigured =
            executable != nil || sandbox != nil || namespace != nil
            || [browsers, memoryMb, pages, quiet, timer, wait, timeout].contains { $0 != nil }
        if quietMs >= waitMs { keys.reject("wait_ms", "must be greater than quiet_ms, \(quietMs)") }
        if executable?.hasPrefix("/") == false { keys.reject("executable", "accepted: an absolute path") }
    }

    var browsersMax: Int { browsers ?? ResourcePlan.process.browsers(ofBytes: memoryBytesMax) }
}

import MocraConfiguration
import MocraFastPath

/// Kills a browser whose page hangs or uses too much memory. That also ends every wait for the browser.
actor Watchdog {
    private static let intervalMs: Int = 250
    /// The shortest hang timeout. A busy machine can need this long for any command.
    private static let replyMsMin: Int = 5_000

    private let process: BrowserProcess
    private let settings: BrowserSettings
    private let startedAt = LoopInstant.now()
    private var aliveAt = LoopInstant.now()
    private var network: PageNetwork?

    init(_ process: BrowserProcess, _ settings: BrowserSettings) {
        (self.process, self.settings) = (process, settings)
    }

    func follow(_ network: PageNetwork) { (self.network, aliveAt) = (network, .now()) }

    /// Restarts the hang timeout. Called when the page has replied, and during deliberate pauses.
    func noteProgress() { aliveAt = .now() }

    func run() async {
        let limitMs = max(settings.waitMs, Self.replyMsMin)
        var ticks = 0
        // Cancelled when the page is done.
        while (try? await Task.sleep(for: .milliseconds(Self.intervalMs))) != nil {
            ticks += 1
            let isLate = startedAt.milliseconds(to: .now()) > settings.timeoutMs
            if isLate {
                await network?.cancelNavigation()
            } else if await network?.activity.isNavigating == true {
                aliveAt = .now()
            }
            if aliveAt.milliseconds(to: .now()) > limitMs {
                let limit = HumanText.duration(ms: limitMs)
                return process.end(RenderFailure(.hang, "the page did not respond within \(limit)"))
            }
            guard ticks.isMultiple(of: 2), await process.memoryBytes() > settings.memoryBytesMax,
                !Task.isCancelled
            else { continue }
            return process.end(
                RenderFailure(
                    .page,
                    "the page used more than \(HumanText.bytes(settings.memoryBytesMax)):"
                        + " raise downloaders.browser.memory_mb"))
        }
    }
}

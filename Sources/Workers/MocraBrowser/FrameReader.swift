import MocraConfiguration
import MocraFastPath

/// Reads the frames that a page's own world cannot, because they have another origin.
struct FrameReader {
    let process: BrowserProcess
    let session: String
    let watchdog: Watchdog

    /// Stores a frame's content for the page's next snapshot, which reports the frame if it was unreadable.
    func attach(_ frame: String, to page: ScriptWorld, length: Int) async throws(RenderFailure) {
        guard let context = page.context else { return }
        let owner = try await process.send("DOM.getFrameOwner", session: session) {
            $0.field("frameId", frame)
        }
        guard case .result(let found) = owner, let node = found["backendNodeId"]?.int else { return }
        let element = try await process.send("DOM.resolveNode", session: session) { message in
            message.field("backendNodeId", node)
            message.field("executionContextId", context)
        }
        guard case .result(let resolved) = element, let object = resolved["object"]?["objectId"]?.text
        else { return }
        let texts = try await content(of: frame, length: length).map { [$0] } ?? []
        try await page.call(DOMScripts.attachFrame, ScriptWorld.Arguments(texts: texts)) {
            $0.field("objectId", object)
        }
    }

    private func content(of frame: String, length: Int) async throws(RenderFailure) -> String? {
        // A frame that has a process of its own is a target, with the frame's id, once it has been listed.
        try await process.call("Target.getTargets")
        let reply = try await process.send("Target.attachToTarget") { message in
            message.field("targetId", frame)
            message.field("flatten", true)
        }
        var own = session
        if case .result(let attached) = reply, let id = attached["sessionId"]?.text { own = id }
        var world = ScriptWorld(process, session: own, frame: frame, watchdog)
        return try await world.run(DOMScripts.frame, length: length)?.text
    }
}

import MocraConfiguration
import MocraFastPath

/// Sends a page the trusted events of a mouse and a keyboard.
struct InputDevices {
    let process: BrowserProcess
    let session: String
    let watchdog: Watchdog

    /// - Parameter point: The result of `PageScripts.clickPoint`.
    func click(at point: JSONNode) async throws(RenderFailure) {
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

    func press(_ action: BrowserAction) async throws(RenderFailure) {
        let key = action.subject
        guard let number = BrowserAction.keyCodes[key] else {
            throw ScriptWorld.failure(action, "no such key")
        }
        let texts: [String: String] = ["Enter": "\r", "Space": " "]
        try await strike(key == "Space" ? " " : key, code: key, number: number, text: texts[key])
    }

    /// Strikes a key for each character. The text must have no control characters.
    func type(_ text: String) async throws(RenderFailure) {
        for scalar in text.unicodeScalars {
            let key = String(scalar)
            // Only letters, digits and space get a key code. The keys of other characters depend on the
            // layout.
            let (code, number): (String, Int) =
                switch scalar {
                case "a"..."z": ("Key" + key.uppercased(), Int(scalar.value) - 32)
                case "A"..."Z": ("Key" + key, Int(scalar.value))
                case "0"..."9": ("Digit" + key, Int(scalar.value))
                case " ": ("Space", 32)
                default: ("", 0)
                }
            try await strike(key, code: code, number: number, text: key)
        }
    }

    private func strike(_ key: String, code: String, number: Int, text: String?) async throws(RenderFailure) {
        for type in ["keyDown", "keyUp"] {
            try await process.call("Input.dispatchKeyEvent", session: session) { message in
                message.field("type", type)
                message.field("key", key)
                message.field("code", code)
                message.field("windowsVirtualKeyCode", number)
                if type == "keyDown", let text { message.field("text", text) }
            }
        }
        await watchdog.noteProgress()
    }
}

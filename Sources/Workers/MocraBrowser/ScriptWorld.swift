import MocraConfiguration
import MocraFastPath

/// Runs mocra's scripts in one frame, in an isolated world that it creates for each document.
struct ScriptWorld {
    /// What a script reads as `args`.
    struct Arguments {
        var action: BrowserAction?
        var length: Int = 0
        var texts: [String] = []
    }

    private let process: BrowserProcess
    private let session: String
    private let frame: String
    private let watchdog: Watchdog
    /// The execution context in the document that ran the last script.
    private(set) var context: Int?

    init(_ process: BrowserProcess, session: String, frame: String, _ watchdog: Watchdog) {
        (self.process, self.session, self.frame, self.watchdog) = (process, session, frame, watchdog)
    }

    /// Nil if the script returns null, or its document is gone.
    mutating func run(
        _ script: String, _ action: BrowserAction? = nil, length: Int = 0, texts: [String] = []
    ) async throws(RenderFailure) -> JSONNode? {
        let arguments = Arguments(action: action, length: length, texts: texts)
        // The first attempt may find that the world has ended with its document.
        for _ in 0..<2 {
            if context == nil {
                let reply = try await process.send("Page.createIsolatedWorld", session: session) { [frame] in
                    $0.field("frameId", frame)
                    $0.field("worldName", "mocra")
                }
                if case .result(let created) = reply { context = created["executionContextId"]?.int }
            }
            guard let id = context else { return nil }
            let reply = try await call(script, arguments) { $0.field("executionContextId", id) }
            if case .result(let outcome) = reply { return try Self.value(of: outcome, action) }
            context = nil
        }
        return nil
    }

    /// - Parameter target: Writes the context or the object on which the script is called.
    @discardableResult
    func call(_ script: String, _ arguments: Arguments, target: (inout JSONWriter) -> Void)
        async throws(RenderFailure) -> BrowserProcess.Reply
    {
        let reply = try await process.send("Runtime.callFunctionOn", session: session) { message in
            target(&message)
            message.field("functionDeclaration", script)
            message.field("returnByValue", true)
            message.field("awaitPromise", true)
            message.key("arguments")
            message.beginArray()
            message.beginObject()
            message.key("value")
            Self.write(arguments, to: &message)
            message.endObject()
            message.endArray()
        }
        await watchdog.noteProgress()
        return reply
    }

    static func value(of outcome: JSONNode, _ action: BrowserAction?) throws(RenderFailure) -> JSONNode? {
        if let details = outcome["exceptionDetails"] {
            let text = details["exception"]?["description"]?.text ?? details["text"]?.text ?? ""
            throw failure(action, HumanText.printable(String(text.prefix { $0 != "\n" })))
        }
        return outcome["result"]?["value"].flatMap { $0.isNull ? nil : $0 }
    }

    static func failure(_ action: BrowserAction?, _ reason: String) -> RenderFailure {
        guard let action else { return RenderFailure(.page, "the page could not be read: \(reason)") }
        let subject = HumanText.printable(action.subject, charactersMax: 80)
        return RenderFailure(.page, "action \(action.kind.rawValue) \"\(subject)\": \(reason)")
    }

    private static func write(_ arguments: Arguments, to message: inout JSONWriter) {
        message.beginObject()
        message.field("length", arguments.length)
        message.field("texts", arguments.texts)
        if let action = arguments.action {
            message.field("kind", action.kind.rawValue)
            if action.kind != .evaluate { message.field("selector", action.subject) }
            message.field("value", action.value)
            message.field("appends", action.appends == true)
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
}

import MocraFastPath

/// A step's `render` key: a mode, or a table with actions, captures and a screenshot.
struct DeclaredRendering: Sendable {
    private struct Action: Sendable {
        var action: BrowserAction
        /// The text of `fill`.
        var value: DeclaredTemplate?
        var arguments: [DeclaredRequest.Member] = []

        var templates: [DeclaredTemplate] { arguments.map(\.value) + (value.map { [$0] } ?? []) }
    }

    private(set) var mode = RenderMode.always
    private(set) var screenshotDirectory: String?
    private var actions: [Action] = []
    private var capture: [String] = []

    /// Nil if the step has no such key, or its value is wrong.
    init?(_ step: inout TableReader, _ secrets: DeclaredSecrets) {
        guard let value = step.value("render") else { return nil }
        guard case .table = value.kind, var table = step.table("render", value) else {
            guard let mode: RenderMode = step.choice("render") else { return nil }
            self.mode = mode
            return
        }
        screenshotDirectory = table.text("screenshot")
        if screenshotDirectory?.isEmpty == true { table.fault("screenshot", "accepted: a directory") }
        for pattern in table.list("capture") where table.pattern("capture", pattern) != nil {
            capture.append(pattern.typed ?? "")
        }
        for (index, entry) in table.list("actions").enumerated() {
            guard var keys = table.table("actions[\(index)]", entry) else { continue }
            if let action = Self.action(&keys, secrets) { actions.append(action) }
            keys.finish()
        }
        table.finish()
    }

    var readsInput: Bool { actions.contains { $0.templates.contains { !$0.inputs.isEmpty } } }
    /// Whether it may log in, so that later requests need its cookies.
    var fillsForms: Bool { actions.contains { $0.action.kind == .fill } }
    var hasSecret: Bool {
        actions.contains { $0.action.hasSecret || $0.templates.contains(where: \.hasSecret) }
    }

    /// - Parameter trustedOrigins: Those whose pages may be given secrets and environment variables.
    func options(_ input: DeclaredInput, page: String, trustedOrigins: TrustedOrigins) throws(DeclaredError)
        -> RenderOptions
    {
        var options = RenderOptions(mode, capture: capture, takesScreenshot: screenshotDirectory != nil)
        for declared in actions {
            var action = declared.action
            if let value = declared.value { action.value = try value.text(input, page: page) }
            for (name, value) in declared.arguments {
                action.arguments[name] = try value.text(input, page: page)
            }
            if declared.templates.contains(where: \.hasLocalValue) {
                action.origins = trustedOrigins.listed(for: page)
            }
            options.actions.append(action)
        }
        return options
    }

    private static func action(_ table: inout TableReader, _ secrets: DeclaredSecrets) -> Action? {
        let kinds = BrowserAction.Kind.allCases.filter { table.value($0.rawValue) != nil }
        guard kinds.count == 1, let kind = kinds.first else {
            let names = BrowserAction.Kind.allCases.map(\.rawValue).joined(separator: ", ")
            table.fault("", "set exactly one of \(names)")
            return nil
        }
        guard var subject = table.text(kind.rawValue) else { return nil }
        if kind != .evaluate, kind != .press {
            if subject.hasPrefix("css:") { subject.removeFirst(4) }
            if subject.hasPrefix("xpath:") || subject.hasPrefix("/") {
                table.fault(kind.rawValue, "accepted: a CSS selector")
            }
        }
        if ["input", "page", "secret", "env"].contains(where: {
            subject.filter { $0 != " " }.contains("{{\($0).")
        }) {
            table.fault(kind.rawValue, "cannot contain a placeholder: put it in value or args")
        }
        if subject.isEmpty { table.fault(kind.rawValue, "cannot be empty") }
        var declared = Action(action: BrowserAction(kind, subject))
        switch kind {
        case .wait, .click: break
        case .scroll, .more: declared.action.roundsMax = table.count("max", 1...100_000) ?? 100
        case .fill:
            if table.value("value") == nil { table.fault("value", "missing") }
            declared.value = table.template("value", secrets)
        case .press:
            guard BrowserAction.keyCodes[subject] == nil else { break }
            table.fault("press", "accepted: \(BrowserAction.keyCodes.keys.sorted().joined(separator: ", "))")
        case .evaluate:
            declared.action.value = table.text("as")
            declared.arguments = DeclaredRequest.members("args", &table, secrets)
        }
        return declared
    }
}

import MocraFastPath

/// When HTML pages are rendered in a browser.
public enum RenderMode: String, Sendable, Codable, CaseIterable {
    case never
    /// Only pages that appear to be built by scripts.
    case auto
    case always
}

/// How one page is rendered: `request.render = RenderOptions(actions: [.scroll()])`.
public struct RenderOptions: Sendable, Equatable, Codable {
    /// With actions, captures or a screenshot, `auto` is the same as `always`.
    public var mode: RenderMode
    /// They run in order, once the page has settled.
    public var actions: [BrowserAction]
    /// Regular expressions for the URLs of JSON responses to put in `RenderResult.captured`.
    public var capture: [String]
    /// Whether to load images and fonts, and put a PNG in `RenderResult.screenshot`.
    public var takesScreenshot: Bool
    package var viewport: Viewport?

    public init(
        _ mode: RenderMode = .always, actions: [BrowserAction] = [], capture: [String] = [],
        takesScreenshot: Bool = false
    ) {
        (self.mode, self.actions) = (mode, actions)
        (self.capture, self.takesScreenshot) = (capture, takesScreenshot)
    }

    /// Whether it asks for more than the page's DOM.
    package var needsBrowser: Bool { !actions.isEmpty || !capture.isEmpty || takesScreenshot }
}

extension RenderOptions {
    /// The browser's window, in CSS pixels.
    package struct Viewport: Sendable, Equatable, Codable {
        package var width: Int = 1_280
        package var height: Int = 800
        /// Whether a screenshot has only the window, and not the whole page.
        package var clipsScreenshot: Bool = false

        package init() {}
    }

    /// Decodes the stored form that the `text` property produces. Returns nil for any other string.
    init?(text: String) {
        guard let bytes = Base64.decode(text),
            let options = try? MessagePackDecoder(.standard).decode(Self.self, from: bytes)
        else { return nil }
        self = options
    }

    var text: String {
        // Encoding strings, numbers and arrays cannot fail.
        Base64.encode((try? MessagePackEncoder(.standard).encode(self)) ?? [])
    }

    /// A hash of the actions, so that requests for one URL with different actions are not duplicates. Nil
    /// without actions.
    var actionsFingerprint: URLFingerprint? {
        guard !actions.isEmpty else { return nil }
        let parts = actions.flatMap { action in
            [action.kind.rawValue, action.subject, action.value ?? "", String(action.roundsMax)]
                + action.arguments.sorted { $0.key < $1.key }.flatMap { [$0.key, $0.value] }
        }
        return URLFingerprint(Array(parts.joined(separator: "\0").utf8).span)
    }
}

/// Something to do on a rendered page. Selectors are CSS, and also match inside open shadow roots.
public struct BrowserAction: Sendable, Equatable, Codable {
    package enum Kind: String, Sendable, Codable, CaseIterable {
        case wait, click, fill, press, scroll, more, evaluate
    }

    /// Whether it types a password, or has a module's secret.
    package var hasSecret: Bool { origins != nil || kind == .fill && subject.lowercased().contains("pass") }

    /// The names that `press` accepts, with their Windows key codes, which the DevTools protocol takes.
    package static let keyCodes: [String: Int] = [
        "Backspace": 8, "Tab": 9, "Enter": 13, "Escape": 27, "Space": 32, "PageUp": 33, "PageDown": 34,
        "End": 35, "Home": 36, "ArrowLeft": 37, "ArrowUp": 38, "ArrowRight": 39, "ArrowDown": 40,
        "Delete": 46,
    ]

    package var kind: Kind
    /// The selector, key or script.
    package var subject: String
    /// The text to fill in, or the name of a script's result.
    package var value: String?
    package var arguments: [String: String] = [:]
    package var roundsMax: Int = 0
    /// If set, the action fails on a page of any other origin, because it carries a secret.
    package var origins: [String]?
    /// How long a `wait` goes on once its element exists. Unlike a script's timer, it survives a navigation.
    package var pauseMs: Int?
    /// If true, a `fill` types into the focused field, and keeps its text.
    package var appends: Bool?

    package init(_ kind: Kind, _ subject: String, value: String? = nil, roundsMax: Int = 0) {
        (self.kind, self.subject, self.value, self.roundsMax) = (kind, subject, value, roundsMax)
    }

    /// Waits until an element exists.
    public static func wait(for selector: String) -> BrowserAction { Self(.wait, selector) }

    /// Waits for a visible element, and clicks it.
    public static func click(_ selector: String) -> BrowserAction { Self(.click, selector) }

    /// Replaces the text of a field, or chooses an option of a `select`.
    public static func fill(_ selector: String, with text: String) -> BrowserAction {
        Self(.fill, selector, value: text)
    }

    /// Presses a key such as `Enter`, `Tab`, `Escape` or `ArrowDown` in the focused element.
    public static func press(_ key: String) -> BrowserAction { Self(.press, key) }

    /// Scrolls the page, or an element, to its end until nothing is added.
    public static func scroll(_ selector: String = "html", max: Int = 100) -> BrowserAction {
        Self(.scroll, selector, roundsMax: max)
    }

    /// Clicks a "more" or "next" button until it is gone or nothing is added. Replaced rows are kept.
    public static func more(_ selector: String, max: Int = 100) -> BrowserAction {
        Self(.more, selector, roundsMax: max)
    }

    /// Runs the body of an async JavaScript function in the page.
    ///
    /// - Parameters:
    ///   - arguments: The script's `args`. Pass text from pages and inputs here, never in `script`.
    ///   - name: The key of the returned value in `RenderResult.values`.
    public static func evaluate(_ script: String, arguments: [String: String] = [:], as name: String? = nil)
        -> BrowserAction
    {
        var action = Self(.evaluate, script, value: name)
        action.arguments = arguments
        return action
    }
}

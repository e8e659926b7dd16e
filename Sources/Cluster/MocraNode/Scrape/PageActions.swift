import MocraEngine

/// Firecrawl's `waitFor` and `actions`, as steps for the browser.
struct PageActions: Sendable {
    enum Kind: String, Sendable, CaseIterable {
        case wait, click, write, press, scroll, executeJavascript, scrape, screenshot
    }

    enum Direction: String, Sendable, CaseIterable {
        case down, up
    }

    static let countMax = 50
    /// Also the limit for the sum of a page's waits.
    static let waitsMs = 0...60_000
    private static let viewportPixels: ClosedRange<Int> = 1...4_096

    private static let scroll = """
        const element = args.selector ? document.querySelector(args.selector) : window;
        if (!element) throw new Error('no element matches ' + args.selector);
        element.scrollBy(0, (args.direction === 'up' ? -1 : 1) * (element.clientHeight ?? innerHeight));
        """
    private static let scrape = "return {url: location.href, html: document.documentElement.outerHTML};"

    private(set) var steps: [BrowserAction] = []
    private(set) var takesScreenshot = false
    private(set) var viewport: RenderOptions.Viewport?
    /// The names under which steps return values, by the member of a document's `actions` that lists them.
    private var results: [String: [String]] = [:]

    init() {}

    init(_ fields: RequestFields) throws(APIError) {
        if let ms = try fields.integer("waitFor", Self.waitsMs), ms > 0 { steps.append(Self.pause(ms: ms)) }
        for (index, element) in try fields.elements("actions", max: Self.countMax).enumerated() {
            guard !takesScreenshot else {
                throw fields.unusable("actions", "a screenshot is supported only as the last action")
            }
            try add(try RequestFields(element, named: fields.name("actions[\(index)]")))
        }
        guard steps.reduce(0, { $0 + ($1.pauseMs ?? 0) }) <= Self.waitsMs.upperBound else {
            throw fields.unusable("actions", "the waits add up to more than \(Self.waitsMs.upperBound) ms")
        }
    }

    private mutating func add(_ action: RequestFields) throws(APIError) {
        let type = try action.requiredText("type")
        switch Kind(rawValue: type) {
        case nil: throw action.unsupported("type \"\(type)\"")
        case .wait:
            let (selector, ms) = (
                try action.text("selector"), try action.integer("milliseconds", Self.waitsMs)
            )
            guard selector != nil || ms != nil else {
                throw action.unusable("milliseconds", "a wait needs a time or a selector")
            }
            steps.append(Self.pause(ms: ms, after: selector ?? ":root"))
        case .click:
            try action.refuse(["all"])
            steps.append(.click(try action.requiredText("selector")))
        case .write:
            var step = BrowserAction.fill(":focus", with: try action.requiredText("text"))
            step.appends = true
            steps.append(step)
        case .press:
            let key = try action.requiredText("key").lowercased()
            guard let known = BrowserAction.keyCodes.keys.first(where: { $0.lowercased() == key }) else {
                throw action.unusable(
                    "key", "accepted: " + BrowserAction.keyCodes.keys.sorted().joined(separator: ", "))
            }
            steps.append(.press(known))
        case .scroll:
            let direction: Direction = try action.choice("direction") ?? .down
            let arguments = ["direction": direction.rawValue, "selector": try action.text("selector") ?? ""]
            steps.append(.evaluate(Self.scroll, arguments: arguments))
        case .executeJavascript:
            let script = try action.requiredText("script")
            evaluate(Self.run(script), arguments: ["script": script], into: "javascriptReturns")
        case .scrape: evaluate(Self.scrape, into: "scrapes")
        case .screenshot:
            try readScreenshot(action)
            takesScreenshot = true
        }
    }

    /// Reads the options of a screenshot format or action. A PNG is lossless, so it satisfies any `quality`.
    mutating func readScreenshot(_ fields: RequestFields) throws(APIError) {
        _ = try fields.integer("quality", 0...100)
        let size = try RequestFields(fields["viewport"], named: fields.name("viewport"))
        var window = viewport ?? RenderOptions.Viewport()
        window.width = try size.integer("width", Self.viewportPixels) ?? window.width
        window.height = try size.integer("height", Self.viewportPixels) ?? window.height
        if let isFullPage = try fields.flag("fullPage") { window.clipsScreenshot = !isFullPage }
        viewport = window == RenderOptions.Viewport() ? nil : window
    }

    private mutating func evaluate(_ script: String, arguments: [String: String] = [:], into list: String) {
        let name = "\(steps.count)"
        results[list, default: []].append(name)
        steps.append(.evaluate(script, arguments: arguments, as: name))
    }

    private static func pause(ms: Int?, after selector: String = ":root") -> BrowserAction {
        var action = BrowserAction.wait(for: selector)
        action.pauseMs = ms
        return action
    }

    /// A script's value is that of its last expression. It runs as a function body instead if it has a
    /// `return` or an `await`, or if the page's Content Security Policy forbids `eval`.
    private static func run(_ script: String) -> String {
        """
        let value;
        try {
          value = await (0, eval)(args.script);
        } catch (error) {
          const isBody = error instanceof SyntaxError && /Illegal return|await is only/.test(error.message);
          if (!isBody && !(error instanceof EvalError)) throw error;
          value = await (async () => {
        \(script)
          })();
        }
        return {type: typeof value, value};
        """
    }

    /// Writes a document's member `actions`, if the actions have results.
    func writeResults(of rendering: RenderResult, screenshot: String?, to writer: inout JSONWriter) {
        guard takesScreenshot || !results.isEmpty else { return }
        writer.key("actions")
        writer.beginObject()
        if takesScreenshot, let screenshot { writer.field("screenshots", [screenshot]) }
        for (list, names) in results.sorted(by: { $0.key < $1.key }) {
            writer.key(list)
            writer.beginArray()
            for value in names.compactMap({ rendering.values[$0] }) { writer.value(value) }
            writer.endArray()
        }
        writer.endObject()
    }
}

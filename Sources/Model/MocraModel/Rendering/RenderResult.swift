public import MocraFastPath

/// What rendering a page produced besides its DOM.
public struct RenderResult: Sendable {
    /// A JSON response that the page requested.
    public struct Captured: Sendable {
        public let url: WebURL
        public let status: Int
        public let body: JSONNode

        package init(url: WebURL, status: Int, body: JSONNode) {
            (self.url, self.status, self.body) = (url, status, body)
        }
    }

    /// False if the page was still changing or loading when a limit was reached.
    public package(set) var isSettled = true
    /// In the order in which the page requested them.
    public package(set) var captured: [Captured] = []
    /// The results of the scripts that have a name.
    public package(set) var values: [String: JSONNode] = [:]
    /// A PNG of the whole page.
    public package(set) var screenshot: [UInt8]?
    /// Where a declared step saved the screenshot.
    package var screenshotPath: String?

    package init() {}

    /// What `Response.json` queries on a rendered page.
    var json: [UInt8] {
        var writer = JSONWriter()
        writer.beginObject()
        writer.field("settled", isSettled)
        writer.field("screenshot", screenshotPath)
        writer.key("values")
        writer.beginObject()
        for (name, value) in values.sorted(by: { $0.key < $1.key }) { writer.field(name, value) }
        writer.endObject()
        writer.key("captured")
        writer.beginArray()
        for response in captured {
            writer.beginObject()
            writer.field("url", response.url.href)
            writer.field("status", response.status)
            writer.field("body", response.body)
            writer.endObject()
        }
        writer.endArray()
        writer.endObject()
        return writer.bytes
    }
}

public import MocraFastPath

/// A crawler with one step: seed URLs, and a function that parses each page.
///
/// ```swift
/// struct Titles: Spider {
///     static let name = "titles"
///     struct Item: Codable, Sendable { let title: String }
///     var start: [Request] { ["https://example.org/"] }
///     func parse(_ page: borrowing Response, into output: inout Output<Item>) throws {
///         if let title = page.title { try output.emit(Item(title: title)) }
///         output.follow(page.links())
///     }
/// }
/// ```
public protocol Spider: Sendable {
    associatedtype Item: Sendable

    /// 1 to 63 of `a-z`, `0-9`, `_` and `-`.
    static var name: String { get }
    static var version: Int { get }
    /// Unless its `scope` says otherwise, the scope is `CrawlScope(seeds:)` of `start`.
    var options: ModuleOptions { get }
    /// Header fields for every request, in addition to the request's own.
    var headers: [HeaderField] { get }
    /// The initial cookies of its session. They turn on `ModuleOptions.session` unless that is false.
    var cookies: [Cookie] { get }
    /// How the spider signs in, or nil. A login turns on the session unless `options` disable it.
    var login: (any Login)? { get }
    var start: [Request] { get }

    /// Parses a response with a status from 200 to 299.
    func parse(_ page: borrowing Response, into output: inout Output<Item>) throws
}

extension Spider {
    public static var version: Int { 1 }
    public var options: ModuleOptions { ModuleOptions() }
    public var headers: [HeaderField] { [] }
    public var cookies: [Cookie] { [] }
    public var login: (any Login)? { nil }
}

/// A spider's result for a page: items of one type, and pages to fetch.
public struct Output<Item: Sendable>: Sendable {
    var output = NodeOutput()

    init() {}

    /// Adds a request, one level deeper.
    public mutating func follow(_ request: Request) { output.follow(request) }

    /// Adds a request for each link, one level deeper.
    public mutating func follow(_ links: [PageLink]) {
        for link in links { output.follow(Request(link: link.url)) }
    }

    /// Follows the links of a page that its robots directives allow. The fastest way to crawl a whole site.
    public mutating func followLinks(of page: borrowing Response) { output.followLinks(of: page) }

    /// Follows the URLs in a selection, one level deeper: `page.css("li.next a::attr(href)")`. An element
    /// gives its `href` or `src`. Values that are not URLs are skipped.
    public mutating func follow(_ links: HTMLSelection) {
        for url in links.urls { output.follow(Request(link: url)) }
    }

    /// Ends this branch. The output's items are kept, and its requests are dropped.
    public mutating func finish() { output.finish() }

    /// Ends the run. The output's items are kept, fetches in flight finish, and no more start.
    public mutating func stop() { output.stop() }
}

extension Output where Item: JSONRepresentable {
    /// Adds an item.
    public mutating func emit(_ item: Item) { output.emit(item) }
}

extension Output where Item: Encodable {
    /// Adds an item, through Foundation's encoder.
    ///
    /// Errors: `JSONEncodingError` when it has no JSON form.
    @_disfavoredOverload
    public mutating func emit(_ item: Item) throws(JSONEncodingError) { try output.emit(item) }
}

/// Adapts a `Spider` to `Module`.
package struct SpiderModule<S: Spider>: Module, SeededModule {
    package let spider: S

    package init(spider: S) {
        self.spider = spider
    }

    package static var name: String { S.name }
    package static var version: Int { S.version }
    package var options: ModuleOptions {
        var options = spider.options
        // Links lead to the whole web, so a spider leaves its seeds' hosts only with an explicit scope.
        options.scope = options.scope ?? CrawlScope(seeds: spider.start.map(\.url))
        return options
    }
    package var headers: [HeaderField] { spider.headers }
    package var cookies: [Cookie] { spider.cookies }
    package var login: (any Login)? { spider.login }
    package var workflow: Workflow { Workflow { SpiderNode(spider: spider) } }
    package var taskRules: TaskRules {
        TaskRules(seeds: { spider.start.map(\.url) }, keptInScope: spider.options.scope == nil ? [] : nil)
    }
}

struct SpiderNode<S: Spider>: Node {
    let spider: S

    static var key: NodeKey { "page" }

    func generate(_ input: NoInput, _ context: GenerateContext) async throws -> [Request] {
        spider.start
    }

    func parse(_ response: borrowing Response, _ context: ParseContext) async throws -> NodeOutput {
        var output = Output<S.Item>()
        try spider.parse(response, into: &output)
        return output.output
    }
}

// Uses rendering and a registered downloader through the public API, for Tests/Process/Browser/quick.py.
// Arguments: the site's URL. It writes items.jsonl and its state to the current directory.
import MocraBrowser
import MocraEngine
import MocraFastPath

/// Responds with the results of several requests that it sends at once.
struct Relay: NamedDownloader {
    func download(_ request: FetchRequest, using client: DownloaderClient) async throws(FetchError)
        -> OwnedAnswer
    {
        let results = await withTaskGroup(of: String.self) { group in
            for path in ["/slow?1", "/slow?2", "/private"] {
                group.addTask {
                    do {
                        return
                            "\(try await client.fetch(FetchRequest(WebURL(path, base: request.url))).status)"
                    } catch {
                        return "\(error)"
                    }
                }
            }
            return await group.reduce(into: [String]()) { $0.append($1) }
        }
        return OwnedAnswer(status: 200, body: Array(results.sorted().joined(separator: ", ").utf8))
    }
}

/// Each session stores its name on one page, and reads it on the next.
struct Sessions: Spider {
    static let name = "sessions"
    let site: String

    var start: [Request] {
        var relayed = Request(stringLiteral: site + "/relayed")
        relayed.downloader = "relay"
        return [relayed] + ["ann", "bob"].map { request(session: $0, "document.cookie = args.name + '=1'") }
    }

    func parse(_ page: borrowing Response, into output: inout Output<[String: String]>) throws {
        guard let rendering = page.rendering, let session = page.request.session else {
            return try output.emit(["relay": page.text()])
        }
        guard let state = rendering.values["state"]?.text, state.hasPrefix("read") else {
            return output.follow(request(session: session, "return `read ${document.cookie}`"))
        }
        try output.emit([session: state])
    }

    private func request(session: String, _ script: String) -> Request {
        var request = Request(stringLiteral: site)
        request.session = session
        request.render = RenderOptions(actions: [.evaluate(script, arguments: ["name": session], as: "state")]
        )
        return request
    }
}

var layers = ConfigurationLayers()
try layers.registry.register(.browser)
try layers.registry.register(DownloaderType("relay") { _ in Relay() })
for (key, value) in [
    ("download_config.address_policy", "any"), ("download_config.enable_session", "true"),
    ("politeness.delay_ms", "0"), ("channel_config.backend", "rocksdb"), ("node.data_dir", "state"),
    ("store.disk_reserve", "0"),
] {
    try layers.set(key, value, flag: key)
}
let engine = try Engine(configuration: layers.finish())
try engine.register(Sessions(site: CommandLine.arguments[1]))
try engine.useDownloaders(of: layers)
try engine.add(layers.registry.openSink("items.jsonl"))
print(try await engine.run().text())

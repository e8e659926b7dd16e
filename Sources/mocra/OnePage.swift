import ArgumentParser
internal import MocraCrawlCommand
internal import MocraEngine
internal import MocraFastPath

/// The options of commands that fetch a single page.
struct PageOptions: ParsableArguments {
    @Option(
        name: .long, parsing: .unconditionalSingleValue,
        help: ArgumentHelp("Add a request header, as 'Name: value'. Repeatable.", valueName: "header"))
    var header: [String] = []
    @Option(
        help: ArgumentHelp(
            "PEM file of CA certificates to trust instead of the system store.", valueName: "file"))
    var caFile: String?
    @Flag(help: "Allow connections to loopback, private and other special-use addresses.")
    var allowPrivate = false
    @Option(
        help: ArgumentHelp("Render the page in Chromium: never (default), auto or always.", valueName: "mode")
    )
    var render: String?
    @Option(
        help: ArgumentHelp("Sign every request with this file from mocra identity new.", valueName: "file"))
    var identity: String?

    private static let redirectsMax = 10

    func validate() throws {
        guard let render, RenderMode(rawValue: render) == nil else { return }
        throw ValidationError("--render: found \(render.debugDescription), accepted: never, auto, always")
    }

    func fetcher() throws -> Fetcher {
        var configuration = FetchConfiguration()
        configuration.caFile = caFile
        configuration.allowsLegacyTLSServers = true
        configuration.addressPolicy = allowPrivate ? .any : .publicOnly
        do throws(FetchError) {
            configuration.proxy = try FetchProxy.fromEnvironment()
            return try Fetcher(configuration)
        } catch {
            throw Ending(error.isWrongUse ? Ending.wrongUse : Ending.failed, error.message)
        }
    }

    /// Fetches a page and follows its redirects, without checking robots.txt. The result has the final URL.
    ///
    /// - Parameter home: The only origin that gets the `--header` fields. Nil for the URL's own.
    func page(_ text: String, _ fetcher: Fetcher, home: String? = nil) async throws -> FixturePage {
        let url: WebURL
        do throws(URLError) {
            url = try WebURL(text)
        } catch {
            throw Ending(Ending.wrongUse, Redaction.describe(error, in: text))
        }
        return try await page(Request(url), fetcher, home: home)
    }

    /// The same for a module's request.
    ///
    /// - Parameter module: The module's file, and the `render` key of its step.
    func page(
        _ first: Request, _ fetcher: Fetcher, home: String? = nil,
        module: (file: String, step: StepRendering?)? = nil
    ) async throws -> FixturePage {
        let (fields, signer) = (try fields(), try signer(module: module?.file))
        let home = home ?? first.url.origin
        var request = first
        var visited: [WebURL] = []
        for _ in 0...Self.redirectsMax {
            let url = request.url
            var page: FixturePage
            var fetch = FetchRequest(
                url, method: request.method,
                headers: request.headers + (url.origin == home ? fields : []), body: request.body)
            fetch.usesSearchDomains = url.host == (try? WebURL(home))?.host
            do throws(FetchError) {
                let response = try await fetcher.fetch(signer?.signed(fetch) ?? fetch)
                var headers: [HeaderField] = []
                response.forEachHeader { headers.append(HeaderField($0, $1)) }
                page = FixturePage(url, status: response.status, headers: headers, body: response.bodyCopy())
            } catch {
                let hint = error.kind == .blocked ? "; --allow-private permits it" : ""
                throw Ending(Ending.failed, "\(url.href): \(error.kind.rawValue): \(error.message)\(hint)")
            }
            visited.append(url.canonicalView)
            let mode = render.flatMap(RenderMode.init)
            if mode != nil || module != nil, Response(page).redirectTarget == nil {
                page = try await PageRendering.render(
                    page, of: fetch, after: visited, mode, step: module?.step, fetcher, signer,
                    settings: module?.file
                )
            }
            guard var target = Response(page).redirectTarget else { return page }
            if mode != nil || module != nil { target = Response(page).routed(target) }
            // A module's headers and body must not follow a redirect to another origin.
            if target.origin == url.origin {
                request.url = target
            } else {
                request = Request(target)
            }
        }
        throw Ending(Ending.failed, "\(first.url.href): more than \(Self.redirectsMax) redirects")
    }

    private func signer(module: String?) throws -> RequestSigner? {
        if identity == nil {
            let layers = ConfigurationLayers(file: module)
            try layers.checkModuleHasNoIdentity()
            guard layers.configuration.identity.file != nil else { return nil }
        }
        var configuration = try CrawlPlan.checkedLayers(nil).configuration.identity
        configuration.file = identity ?? configuration.file
        do throws(IdentityError) {
            return try RequestSigner.open(configuration)
        } catch {
            throw Ending(Ending.wrongUse, "\(identity == nil ? "identity.file" : "--identity"): \(error)")
        }
    }

    private func fields() throws -> [HeaderField] {
        try header.map { line in
            do throws(FetchError) {
                return try HeaderField(line: line)
            } catch {
                throw Ending(Ending.wrongUse, "--header: \(error.message)")
            }
        }
    }
}

extension RequestSigner {
    func signed(_ request: FetchRequest) -> FetchRequest {
        var request = request
        sign(&request)
        return request
    }
}

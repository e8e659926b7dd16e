import Foundation
import Hummingbird
import MocraClient
import MocraClientLifecycle
import MocraClientNIO

@main
struct LinkService {
    static func main() async {
        var arguments = Array(CommandLine.arguments.dropFirst())
        let allowsPrivate = arguments.contains("--allow-private")
        arguments.removeAll { $0 == "--allow-private" }
        guard arguments.count == 2, let port = UInt16(arguments[0]) else {
            fail("usage: link-service [--allow-private] PORT UPSTREAM_ORIGIN")
        }
        do {
            var untrusted = FetchClient.Configuration.untrustedURLs
            if allowsPrivate { untrusted.network.addressPolicy = .any }
            try await serve(port: Int(port), upstream: try WebURL(arguments[1]), untrusted: untrusted)
        } catch {
            fail("\(error)")
        }
    }

    static func serve(port: Int, upstream: WebURL, untrusted: FetchClient.Configuration) async throws {
        let web = try FetchClient(untrusted)
        let backend = try FetchClient(.internalServices)
        let router = Router()
        router.add(middleware: GatewayErrors())

        router.get("preview") { request, _ in
            let link = try request.uri.queryParameters.require("url")
            let page = try await web.stream(link, timeout: .seconds(10)).requireSuccess()
            return Preview(url: page.url.href, html: try await page.body.first(bytes: 256 << 10))
        }

        router.get("files/**") { request, _ in
            let query = request.uri.query.map { "?\($0)" } ?? ""
            let url = try WebURL(upstream.origin + request.uri.path + query)
            guard isFile(url, on: upstream) else { throw HTTPError(.notFound) }
            let file = try await backend.stream(.init(forwarding: request.head, to: url))
            let (head, body) = (file.forwardableHead, ResponseBody(asyncSequence: file.byteBuffers))
            return Response(status: head.status, headers: head.headerFields, body: body)
        }

        let address = BindAddress.hostname("127.0.0.1", port: port)
        let app = Application(
            router: router, configuration: .init(address: address), services: [web, backend])
        try await app.runService()
    }

    /// Parsing has resolved `..`, but the upstream may also resolve one that precedes an encoded slash.
    private static func isFile(_ url: WebURL, on upstream: WebURL) -> Bool {
        url.origin == upstream.origin && url.path.hasPrefix("/files/")
            && !url.path.lowercased().contains("%2f")
    }

    private static func fail(_ text: String) -> Never {
        FileHandle.standardError.write(Data("link-service: \(text)\n".utf8))
        exit(2)
    }
}

/// Gives the client's errors a status. Their messages go to the log, because they can name internal
/// addresses.
struct GatewayErrors: RouterMiddleware {
    func handle(
        _ request: Request, context: BasicRequestContext,
        next: (Request, BasicRequestContext) async throws -> Response
    ) async throws -> Response {
        do {
            return try await next(request, context)
        } catch let error as FetchStatusError {
            throw HTTPError(.badGateway, message: "the page responded with status \(error.status)")
        } catch let error as FetchError {
            context.logger.info("\(error)")
            let status: HTTPResponse.Status =
                switch error.kind {
                case .config: .badRequest
                case .blocked: .forbidden
                case .timeoutConnect, .timeoutIdle, .timeoutTotal: .gatewayTimeout
                default: .badGateway
                }
            throw HTTPError(status, message: error.code)
        }
    }
}

// Requests and responses with swift-http-types. `HeaderField` is mocra's type, and `HTTPField` the library's.
import HTTPTypes
import MocraFastPath
import MocraFastPathTesting
import TestSupport
import Testing

@Suite("swift-http-types")
struct FetchHTTPTypesTests {
    private func request(
        _ method: HTTPRequest.Method = .get, _ scheme: String? = "https",
        _ authority: String? = "example.org", _ path: String? = "/"
    ) -> HTTPRequest {
        HTTPRequest(method: method, scheme: scheme, authority: authority, path: path)
    }

    @Test("an HTTPRequest converts to a FetchRequest without loss")
    func requestIn() throws {
        var given = request(.put, "http", "Example.org:8080", "/a/./b?q=%20&r=é")
        given.headerFields[.contentType] = "text/plain"
        given.headerFields.append(HTTPField(name: .cookie, value: "a=1"))
        given.headerFields.append(HTTPField(name: .cookie, value: "b=2"))
        let request = try FetchRequest(given, body: [1, 2, 3])
        #expect(request.url.href == "http://example.org:8080/a/b?q=%20&r=%C3%A9")
        #expect(request.method == "PUT" && request.body == [1, 2, 3])
        #expect(request.headers.map(\.name).map { $0.lowercased() } == ["content-type", "cookie", "cookie"])
        #expect(request.headers.map(\.value) == ["text/plain", "a=1", "b=2"])
    }

    @Test(
        "an HTTPRequest whose parts would form a different request is refused",
        arguments: [
            (HTTPRequest.Method.get, nil, "example.org", "/"), (.get, "https", nil, "/"),
            (.get, "https", "example.org", nil), (.get, "ftp", "example.org", "/"),
            (.get, "https", "", "/"), (.get, "https", "example.org", ""), (.options, "https", "a", "*"),
            (.get, "https", "example.org/evil", "/"), (.get, "https", "user@example.org", "/"),
            (.get, "https", "example.org?", "/"), (.get, "https", "example.org#", "/"),
            (.get, "https", "example.org\\evil", "/"), (.get, "https", "exa mple.org", "/"),
            (.get, "https", "example.org", "/a#b"), (.get, "https", "example.org", "/a b"),
            (.get, "https", "example.org", "/a\\..\\b"), (.get, "https", "example.org", "/a\tb"),
            (.get, "https", "example.org", "a"), (.get, "https:", "example.org", "/"),
            (.get, "https://evil.org/?", "example.org", "/"), (.get, "", "example.org", "/"),
            (.get, "https", "example.org:99999", "/"), (.connect, "https", "example.org:443", "/"),
        ] as [(HTTPRequest.Method, String?, String?, String?)])
    func refused(method: HTTPRequest.Method, scheme: String?, authority: String?, path: String?) {
        let given = request(method, scheme, authority, path)
        do throws(FetchError) {
            let request = try FetchRequest(given)
            Issue.record("became \(request.url)")
        } catch {
            #expect(error.kind == .config && !error.message.isEmpty)
        }
    }

    @Test("an HTTPRequest path that starts with two slashes is not read as a host")
    func doubleSlash() throws {
        let request = try FetchRequest(request(.get, "https", "example.org", "//other.org/x"))
        #expect(request.url.href == "https://example.org//other.org/x")
    }

    @Test("an extended CONNECT is refused")
    func extendedConnect() {
        var given = request(.connect)
        given.extendedConnectProtocol = "websocket"
        #expect(throws: FetchError.self) { try FetchRequest(given) }
    }

    @Test("conversion to HTTPResponse keeps the status and valid fields, in order")
    func responseOut() throws {
        let url = try WebURL("https://example.org/")
        let response = FetchedResponse(
            url: url, status: 207,
            headers: [
                HeaderField("Set-Cookie", "a=1"), HeaderField("no token", "x"),
                HeaderField("set-cookie", "b=2"),
                HeaderField("X-Text", "grüß"), HeaderField("", "empty"),
            ])
        let head = response.httpResponse
        #expect(head.status.code == 207)
        #expect(head.headerFields.map(\.value) == ["a=1", "b=2", "grüß"])
        #expect(head.headerFields[values: .setCookie] == ["a=1", "b=2"])
        #expect(response.httpFields == head.headerFields)
    }

    @Test(
        "swift-http-types requests and responses work with copying, zero-copy and streamed fetches",
        .needsRing)
    func throughFetcher() async throws {
        let origin = try ScriptedOrigin { request in
            .response(
                201, headers: [("Content-Type", "text/plain"), ("X-Got", request.header("x-one") ?? "")],
                body: request.body)
        }
        try await withFetcher { fetcher in
            var given = request(.post, "http", "127.0.0.1:\(origin.port)", "/in?a=b")
            let name = try #require(HTTPField.Name("X-One"))
            given.headerFields[name] = "1"
            let response = try await fetcher.response(for: given, body: Array("sent".utf8))
            #expect(response.text == "sent" && response.httpResponse.status == .created)
            #expect(response.url.requestTarget == "/in?a=b")
            let got = try #require(HTTPField.Name("X-Got"))
            #expect(response.httpFields[got] == "1")
            #expect(response.timing.totalUs > 0 && response.wireBytes > 4)
            let leased = try await fetcher.fetch(try FetchRequest(given))
            let head = leased.httpResponse()
            #expect(head.status == .created && head.headerFields[.contentType] == "text/plain")
            let stream = try await fetcher.stream(try FetchRequest(given))
            #expect(stream.httpResponse().headerFields[got] == "1")
            #expect(origin.requests.map(\.method) == ["POST", "POST", "POST"])
        }
    }
}

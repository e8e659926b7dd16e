import MocraFastPath
import Testing

@testable import MocraCore
@testable import MocraEngine

/// Tests the signs of JavaScript content that `auto` rendering checks on every page.
@Suite struct RenderSignsTests {
    private func response(_ html: String) throws -> Response {
        let page = PendingRequest(
            request: Request(try WebURL("http://a.test/")), moduleIndex: 0, nodeIndex: 0)
        let answer = OwnedAnswer(
            status: 200, headers: [HeaderField("Content-Type", "text/html")], body: Array(html.utf8))
        return Response(Download(answer), pending: page, depth: 0, fetchMs: 0, fetchedAt: .now())
    }

    private func signs(words: Int, _ markup: String) throws -> ScriptSigns {
        let text = String(repeating: "word ", count: words)
        return try response("\(markup)<p>\(text)</p><script src=a.js></script>").scriptSigns
    }

    @Test(
        "a loading spinner or JavaScript template marks a page for rendering only if it has little text",
        arguments: [
            "<i class='icon Spinner'></i>", "<p class=skeleton>", "<p role=progressbar>",
            "<p class=page-loader>",
            "<p class=loading>", "<p aria-busy=\"true\">", "<p ng-view>", "<p data-ui-view>", "<li v-for=a>",
            "<p data-bind=a>", "<p>{{a}}", "<div id=app></div>",
        ])
    func aHintCountsOnlyBesideLittleText(_ markup: String) throws {
        #expect(try signs(words: 100, markup) == .likely)
        #expect(try signs(words: 1_000, markup) == .none)
    }

    @Test(
        "without signs of JavaScript, a page is marked for browser rendering only if it has little text",
        arguments: [
            "", "<img src=a loading=lazy>", "<a href=/loader>a</a>", "<a class=spinner href=/>a</a>",
        ])
    func textDecidesWithoutAHint(_ markup: String) throws {
        #expect(try signs(words: 1, markup) == .blank)
        #expect(try signs(words: 20, markup) == .likely)
        #expect(try signs(words: 100, markup) == .none)
    }

    @Test("only a page that contains #/ or #! may have hash routes")
    func routeMarks() throws {
        for html in ["#/", "#!", "<a href=#top><a href=##/a>"] {
            let isFound = try response(html).mayHaveRoutes
            #expect(isFound, "\(html)")
        }
        for html in ["", "#", "/#", "<a href=#top>/!</a>#"] {
            let isFound = try response(html).mayHaveRoutes
            #expect(!isFound, "\(html)")
        }
    }
}

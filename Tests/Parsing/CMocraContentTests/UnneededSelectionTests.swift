// A whole page is written and described without its main content, unless that decides something.
import MocraContent
import Testing

private final class Counter {
    var count = 0

    func mask(nodes: Int) -> [UInt8] {
        count += 1
        return [UInt8](repeating: 1, count: nodes)
    }
}

@Suite struct UnneededSelectionTests {
    @Test(
        "metadata asks for the main content only to decide between headings",
        arguments: [("", 0), ("<h1>Ferry times</h1>", 1)])
    func metadata(rival: String, selections: Int) {
        let html =
            "<title>Ferry times</title>\(rival)<article><h1>Ferry times</h1><p>By Kim Lee</p></article>"
        let counter = Counter()
        let headline = withGuardedPage(Array(html.utf8)) { tree, _ in
            let nodes = tree.count
            return tree.metadata(keep: counter.mask(nodes: nodes), url: "https://example.org/").headline
        }
        #expect(headline == "Ferry times")
        #expect(counter.count == selections)
    }

    @Test("a writer asks only about the hidden elements that have text")
    func hiddenElements() {
        let html = "<div hidden><img src=a> <svg><title>Icons</title></svg></div><p hidden>Shown"
        let counter = Counter()
        let text = withGuardedPage(Array(html.utf8)) { tree, _ in
            tree.write(
                .text,
                reveals: { _ in
                    counter.count += 1
                    return true
                }
            ).text
        }
        #expect(text == "Shown")
        #expect(counter.count == 1)
    }
}

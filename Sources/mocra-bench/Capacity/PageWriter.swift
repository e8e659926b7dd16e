/// Generates articles with navigation, scripts, lists, tables and 100 links. Every run gets the same ones.
///
/// Links are relative, so a few pages make an endless site. Ten links lead below the page and are new. The
/// others lead to the children of its ancestors, which the crawler already knows.
struct PageWriter {
    private var state: Int = 1
    private var words: [String] = []

    init() {
        let syllables = [
            "ta", "re", "in", "on", "mi", "sol", "ver", "con", "lu", "de", "ar", "is", "por", "ne",
        ]
        for _ in 0..<1_024 {
            var word = ""
            for _ in 0...draw(4) { word += syllables[draw(syllables.count)] }
            words.append(word)
        }
    }

    /// A page of exactly this size.
    mutating func page(bytes: Int) -> String {
        let title = phrase(6)
        var html = "<!doctype html><html lang=\"en\"><head><title>\(title)</title></head><body><nav><ul>"
        for link in 0..<100 {
            let target = String(repeating: "../", count: link / 10) + "\(link % 10)/"
            html += "<li><a href=\"\(target)\">\(phrase(1))</a></li>"
        }
        html += "</ul></nav><main><article><h1>\(title)</h1>"
        // As on most sites, scripts and layout outweigh the article.
        let articleEnd = html.utf8.count + bytes / 5
        while html.utf8.count < articleEnd {
            html += "<h2>\(phrase(4))</h2><p>\(phrase(40)), <em>\(phrase(3))</em> \(phrase(25)).</p>"
            html += "<p>\(phrase(50)).</p><ul><li>\(phrase(8))</li><li>\(phrase(8))</li></ul>"
            html += "<table><tr><th>\(phrase(1))<th>\(phrase(1))<tr><td>\(phrase(3))<td>\(draw(999))</table>"
        }
        html += "</article></main><footer>"
        let end = "</footer></body></html>"
        while html.utf8.count + end.utf8.count < bytes - 512 {
            html += "<div class=\"card card-\(draw(20))\"><div class=\"card-body layout-row\">"
            html += "<img loading=\"lazy\" width=\"640\" height=\"480\" src=\"/images/\(draw(9_999)).jpg\">"
            html += "<span class=\"card-label\">\(phrase(2))</span></div></div>"
            html += "<script>window.state.push({\"type\":\"\(phrase(1))\",\"id\":\(draw(99_999))})</script>"
        }
        return html + String(repeating: " ", count: max(0, bytes - html.utf8.count - end.utf8.count)) + end
    }

    /// Random words. Low indexes are likelier, so some words are common, as in real text.
    private mutating func phrase(_ count: Int) -> String {
        var parts: [String] = []
        for _ in 0..<count {
            let bound = 1 + draw(words.count)
            let index = draw(bound)
            parts.append(words[index])
        }
        return parts.joined(separator: " ")
    }

    private mutating func draw(_ bound: Int) -> Int {
        state = state * BroadWeb.multiplier % BroadWeb.modulus
        return state % bound
    }
}

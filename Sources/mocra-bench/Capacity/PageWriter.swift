/// Generates articles with the proportions of real ones. Every run gets the same pages.
///
/// In saved pages from the web, a third of the bytes are scripts, an eighth styles, 6% SVG and 5% text. Each
/// 100 KiB have about 400 elements and 70 links, and gzip reduces them to a sixth.
///
/// Ten relative links lead below the page and are new, so a few pages make an endless site. The others lead
/// to a fixed set of paths, or to other sites.
struct PageWriter {
    private var state: Int = 1
    private var words: [String] = []
    private var names: [String] = []
    private var paths: [String] = []

    init() {
        let syllables = [
            "ta", "re", "in", "on", "mi", "sol", "ver", "con", "lu", "de", "ar", "is", "por", "ne",
        ]
        for _ in 0..<1_024 {
            var word = ""
            for _ in 0...draw(4) { word += syllables[draw(syllables.count)] }
            words.append(word)
        }
        names = (0..<64).map { _ in phrase(3, separator: "-") }
        paths = (0..<128).map { _ in "/\(phrase(1))/\(phrase(5, separator: "-"))/" }
    }

    /// A page of exactly this size, which must be at least 8 KiB.
    mutating func page(bytes: Int) -> String {
        let title = phrase(6)
        var html = "<!doctype html><html lang=\"en\"><head>" + metadata(title: title) + "<style>"
        // A section gets the space that earlier ones have left unused.
        func fill(toPercent percent: Int, with part: (inout PageWriter) -> String) {
            while case let next = part(&self), html.utf8.count + next.utf8.count <= bytes * percent / 100 {
                html += next
            }
        }
        fill(toPercent: 13) { $0.styleRule() }
        html += "</style>"
        fill(toPercent: 25) { $0.script() }
        html += "</head><body><header>"
        fill(toPercent: 31) { $0.icon() }
        html += "</header><nav><ul>"
        for child in 0..<10 { html += "<li><a href=\"\(child)/\">\(phrase(1))</a></li>" }
        fill(toPercent: 36) { "\n      <li class=\"\($0.name())\">\($0.link(words: 1))</li>" }
        html += "</ul></nav><main><article><h1>\(title)</h1>" + section()
        fill(toPercent: 41) { $0.section() }
        html += "</article></main><aside>"
        fill(toPercent: 78) { $0.card() }
        html += "</aside>"
        fill(toPercent: 99) { $0.script() }
        let end = "</body></html>"
        return html + String(repeating: " ", count: bytes - html.utf8.count - end.utf8.count) + end
    }

    // MARK: Parts of a page

    private mutating func metadata(title: String) -> String {
        var html = "<meta charset=\"utf-8\"><title>\(title)</title>"
        for property in ["title", "description", "site_name", "image:alt"] {
            html += "<meta property=\"og:\(property)\" content=\"\(phrase(5))\">"
        }
        return html + """
            <link rel="stylesheet" href="/assets/\(name()).css"><script type="application/ld+json">\
            {"@type":"Article","headline":"\(title)","datePublished":"2024-05-17",\
            "author":{"@type":"Person","name":"\(phrase(2))"}}</script>
            """
    }

    private mutating func styleRule() -> String {
        ".\(name()) .\(name()){display:flex;margin:0 \(draw(32))px;color:var(--\(name()))}"
    }

    private mutating func script() -> String {
        var html = "<script>"
        for _ in 0..<8 {
            html += """
                for(var i=0;i<window.state.length;i++){window.state[i].push({"id":"\(identifier())",\
                "component":"\(name())","visible":true,"parent":null,"label":"\(phrase(10))",\
                "options":{"layout":"\(name())","tracking":false}})}
                """
        }
        return html + "</script>"
    }

    private mutating func icon() -> String {
        var html = "<svg class=\"\(name())\" viewBox=\"0 0 24 24\" aria-hidden=\"true\">"
        for _ in 0..<4 {
            let points: [String] = (0..<16).map { _ in "\(draw(24)).\(draw(10))" }
            html += "<path fill=\"currentColor\" d=\"M\(points.joined(separator: " "))z\"/>"
        }
        return html + "</svg>"
    }

    private mutating func section() -> String {
        """
        <h2>\(phrase(4))</h2><p>\(phrase(30))’s <em>\(phrase(3))</em> &amp; \(phrase(25)).</p>
        <p>\(phrase(40)), \(link(words: 3)).</p><ul><li>\(phrase(8))</li><li>\(phrase(8))</li></ul>
        <table><tr><th>\(phrase(1))<th>\(phrase(1))<tr><td>\(phrase(3))<td>\(draw(999))</table>
        """
    }

    private mutating func card() -> String {
        let image = "/media/\(identifier())/\(name()).jpg"
        let sizes: [String] = [320, 640, 960, 1_280].map { "\(image)?width=\($0)&amp;fit=crop \($0)w" }
        var html = ""
        for _ in 0..<6 { html += "\n            <div class=\"\(name()) \(name())\" data-slot=\"content\">" }
        html += """
            <img loading="lazy" width="640" height="480" alt="\(phrase(3))" src="\(image)" \
            srcset="\(sizes.joined(separator: ", "))"><h3>\(link(words: 4))</h3>\
            <span class="\(name())">\(phrase(2))</span>
            """
        return html + String(repeating: "\n            </div>", count: 6)
    }

    private mutating func link(words count: Int) -> String {
        let site = draw(6) == 0 ? "https://www.partner\(draw(16)).test" : ""
        let index = skewed(paths.count)
        return "<a class=\"\(name())\" href=\"\(site)\(paths[index])\">\(phrase(count))</a>"
    }

    // MARK: Random choices

    private mutating func identifier() -> String {
        let parts: [String] = (0..<4).map { _ in String(draw(1 << 30), radix: 36) }
        return parts.joined()
    }

    private mutating func name() -> String {
        let index = skewed(names.count)
        return names[index]
    }

    private mutating func phrase(_ count: Int, separator: String = " ") -> String {
        let indexes: [Int] = (0..<count).map { _ in skewed(words.count) }
        return indexes.map { words[$0] }.joined(separator: separator)
    }

    /// Low numbers are likelier, so some words are common, as in real text.
    private mutating func skewed(_ bound: Int) -> Int { draw(1 + draw(bound)) }

    private mutating func draw(_ bound: Int) -> Int {
        state = state * BroadWeb.multiplier % BroadWeb.modulus
        return state % bound
    }
}

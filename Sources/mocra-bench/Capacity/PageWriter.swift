/// Generates articles with the proportions of real ones. Every run gets the same pages.
///
/// In saved pages from the web, 29% of the bytes are scripts, 10% styles, 9% class names and 6% text. Each
/// 100 KiB have about 540 elements, 1,000 attributes and 85 links, two thirds of them distinct. gzip reduces
/// them to 18%.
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
            "bra", "ky", "tho", "quel", "fa", "gus", "wen", "ox", "sch", "pli", "jo", "zed", "um", "ré",
        ]
        for _ in 0..<1_024 {
            var word = ""
            for _ in 0...draw(3) { word += syllables[draw(syllables.count)] }
            words.append(word)
        }
        names = (0..<96).map { _ in slug(3) }
        paths = (0..<4_096).map { index in
            "/\(slug(1))/\(slug(4))/" + (index % 12 == 11 ? "?\(slug(1))=\(draw(999))&amp;view=all" : "")
        }
    }

    /// A page of exactly this size, which must be at least 8 KiB.
    mutating func page(bytes: Int) -> String {
        let title = phrase(6)
        var html = "<!doctype html><html lang=\"en\"><head>" + metadata(title: title)
        // A section gets the space that earlier ones have left unused.
        func fill(toPercent percent: Int, with part: (inout PageWriter) -> String) {
            while case let next = part(&self), html.utf8.count + next.utf8.count <= bytes * percent / 100 {
                html += next
            }
        }
        fill(toPercent: 3) { $0.resource() }
        html += "<style>"
        fill(toPercent: 13) { $0.styleRule() }
        html += "</style>"
        fill(toPercent: 25) { $0.script() }
        html += "</head><body><header>"
        fill(toPercent: 33) { $0.control() }
        html += "</header><nav><ul>"
        for child in 0..<10 { html += "<li><a href=\"\(child)/\">\(phrase(1))</a></li>" }
        fill(toPercent: 40) { $0.menuItem() }
        html += "</ul></nav><main><article><h1>\(title)</h1>" + section()
        fill(toPercent: 47) { $0.section() }
        html += "</article></main><aside>"
        fill(toPercent: 80) { $0.card() }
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
            <script type="application/ld+json">\
            {"@type":"Article","headline":"\(title)","datePublished":"2024-05-17",\
            "author":{"@type":"Person","name":"\(phrase(2))"},"description":"\(phrase(40))"}</script>
            """
    }

    private mutating func resource() -> String {
        """
        <meta name="\(name())" content="\(phrase(6))">
        <link rel="stylesheet" id="\(name())" href="/assets/\(name()).css?v=\(identifier())" media="all">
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

    private mutating func control() -> String {
        let points: [String] = (0..<72).map { _ in "\(draw(24)).\(draw(10))" }
        return """
            <button type="button" class="\(classes())" aria-label="\(phrase(2))"><svg viewBox="0 0 24 24" \
            aria-hidden="true"><path fill="currentColor" d="M\(points.joined(separator: " "))z"/>\
            </svg></button>
            """
    }

    private mutating func menuItem() -> String {
        let label = draw(2) == 0 ? "<span>\(phrase(1))</span>" : phrase(2)
        return "\n      <li class=\"\(classes())\">\(link(label))</li>"
    }

    private mutating func section() -> String {
        var html = "<h2 id=\"\(name())\">\(phrase(4))</h2>"
        for _ in 0...draw(6) {
            let end = draw(2) == 0 ? link(phrase(2)) : phrase(2)
            html += """
                <p>\(phrase(1 + draw(20)))’s <strong>\(phrase(2))</strong> &amp; \(phrase(1 + draw(12))).</p>
                <p class="\(name())">\(phrase(1 + draw(30))), \(end).</p>
                """
        }
        return html + """
            <ul><li>\(phrase(8))</li><li>\(phrase(8))</li></ul>
            <table><tr><th>\(phrase(1))<th>\(phrase(1))<tr><td>\(phrase(3))<td>\(draw(999))</table>
            """
    }

    private mutating func card() -> String {
        let image = "/media/\(identifier())/\(name()).jpg"
        let sizes: [String] = [320, 640, 960, 1_280, 1_600].map { "\(image)?width=\($0)&amp;fit=crop \($0)w" }
        let depth = 2 + draw(7)
        var html = ""
        for _ in 0..<depth { html += "\n        <div class=\"\(classes())\" data-slot=\"\(draw(99))\">" }
        html += """
            <!-- \(name()) --><img loading="lazy" width="640" height="480" alt="\(phrase(3))" src="\(image)" \
            srcset="\(sizes.joined(separator: ", "))"><h3>\(link(phrase(4)))</h3>\
            <span class="\(classes())">\(phrase(2))</span>
            """
        return html + String(repeating: "\n        </div>", count: depth)
    }

    private mutating func link(_ label: String) -> String {
        let site = draw(6) == 0 ? "https://www.partner\(draw(16)).test" : ""
        // A third of the links are those of the site's menu, which a page repeats.
        let index = draw(3) == 0 ? draw(16) : draw(paths.count)
        return "<a class=\"\(name())\" href=\"\(site)\(paths[index])\" data-id=\"\(index)\">\(label)</a>"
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

    private mutating func classes() -> String {
        let chosen: [String] = (0...draw(3)).map { _ in name() }
        return chosen.joined(separator: " ")
    }

    private mutating func slug(_ count: Int) -> String { phrase(count, separator: "-").filter(\.isASCII) }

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

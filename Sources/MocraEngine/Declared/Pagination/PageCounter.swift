import MocraFastPath

/// A parameter that counts pages or rows.
struct PageCounter: Sendable {
    private static let offsetNames: Set<String> = ["offset", "skip", "page[offset]", "$skip"]

    var parameter: String
    /// The parameter's value on a first page that lacks it. Nil infers it from the page.
    var start: Int?
    /// The increment per page. Nil means 1, or the page's number of rows if the parameter turns out to be an
    /// offset.
    var step: Int?

    /// The value that a first page without the parameter stands for. Nil if it may be 0 or 1.
    func firstValue(on page: borrowing Response) -> Int? {
        if let start { return start }
        if step ?? 1 > 1 || Self.offsetNames.contains(parameter.lowercased()) { return 0 }
        guard page.isHTML else { return Self.statedNumber(in: page, parameter: parameter) }
        let url = page.url
        func value(_ link: WebURL) -> Int? {
            link.host == url.host && link.path == url.path
                ? link.parameter(parameter).flatMap { Int($0) } : nil
        }
        if let next = page.linkedURL(relation: "next").flatMap(value), next == 1 || next == 2 {
            return next - 1
        }
        let linked = Set(page.links().compactMap { value($0.url) })
        return linked.contains(2) && !linked.contains(1) ? 1 : nil
    }

    /// Whether the second page is the first one shifted by the one or two rows that the counter advanced.
    func isOffset(overlap: Int, previousRows: Int) -> Bool {
        step == nil && overlap >= 2 && (1...2).contains(previousRows - overlap)
    }

    /// The page number that a JSON response states for itself.
    private static func statedNumber(in page: borrowing Response, parameter: String) -> Int? {
        guard let root = try? page.jsonDocument().root, root.kind == .object,
            let index = root.names.firstIndex(of: parameter), let number = root.elements[index].int
        else { return nil }
        return number == 0 || number == 1 ? number : nil
    }
}

extension Response {
    /// The target of the `Link` header, or else of the first element, with this relation type.
    func linkedURL(relation: String) -> WebURL? {
        if let url = writtenHeaderLink(relation) { return url }
        guard isMarkup else { return nil }
        let element = document.css("link[rel][href], a[rel][href]").first { node in
            (node["rel"] ?? "").lowercased().split(whereSeparator: \.isWhitespace).contains(relation[...])
        }
        guard let link = element?["href"] else { return nil }
        return document.resolve(link)
    }
}

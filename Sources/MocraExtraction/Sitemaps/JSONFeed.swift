/// Reads the entries of a JSON Feed. Source: jsonfeed.org/version/1.1.
enum JSONFeed {
    /// Whether JSON that starts with these bytes is a feed. Its version is a URL of that site.
    static func begins(_ head: [UInt8]) -> Bool {
        let start: Span<UInt8> = head.span.extracting(first: XMLList.headBytes)
        return start.contains(ignoringCase: "jsonfeed.org/version")
            || start.contains(ignoringCase: "jsonfeed.org\\/version")
    }

    /// Nil if the JSON is invalid. An entry is nil if it has neither a usable URL nor a file.
    static func entries(in text: [UInt8], _ limits: SitemapLimits) -> [SitemapEntry?]? {
        // The caller reports the feed as incomplete, which is the usual cause.
        guard let document = try? JSONDocument(text.span, faults: ExtractionFaults()) else { return nil }
        func string(_ node: JSONNode?) -> String? {
            guard let node, node.kind == .string else { return nil }
            let text = String(node.text[...].trimmed)
            return (1...limits.locationBytesMax).contains(text.utf8.count) ? text : nil
        }
        return (document.root["items"]?.elements ?? []).map { item -> SitemapEntry? in
            let id: String? = string(item["id"]).flatMap { SitemapEntry.isHTTP(Array($0.utf8)) ? $0 : nil }
            let location: String? = string(item["url"]) ?? string(item["external_url"]) ?? id
            let files: [SitemapEntry.File] = (item["attachments"]?.elements ?? []).compactMap { file in
                string(file["url"]).map {
                    SitemapEntry.File(location: $0, type: string(file["mime_type"]) ?? "")
                }
            }
            guard location != nil || !files.isEmpty else { return nil }
            let date: String = string(item["date_modified"]) ?? string(item["date_published"]) ?? ""
            return SitemapEntry(
                kind: .page, location: location ?? "", lastModified: CalendarDate.parse(date), files: files)
        }
    }
}

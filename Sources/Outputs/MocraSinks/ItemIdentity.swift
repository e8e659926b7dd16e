import MocraFastPath
import MocraJSON

extension ItemBatch {
    /// The items with their ids. Complexity: O(size of the lines).
    ///
    /// An id is `RUN-HASH`. The hash covers the page's identity, the item's position and its content, so
    /// a repeated fetch yields the same id on any node. Item ids are stored data: never change the hash.
    package func identified(from source: Source) -> ItemBatch {
        if source.page == Source.changes { return identifiedAsChanges() }
        let run = source.run.description
        let page = source.page.mixed(with: URLFingerprint(high: source.run.high, low: source.run.low))
        var ids: [String] = []
        ids.reserveCapacity(count)
        var all = page
        var index = JSONIndex()
        for (position, line) in splitLines.enumerated() {
            // A middleware may have replaced the item with a value that is not an object.
            let content =
                source.hasCrawlFields && index.parseObject(line.span)
                ? Self.pageContent(line.span, parsedAs: index) : URLFingerprint(line.span)
            let hash = page.mixed(with: URLFingerprint(high: 0, low: UInt64(position))).mixed(with: content)
            all = all.mixed(with: hash)
            ids.append(Self.id(run, hash))
        }
        return identified(as: ids, origin: Self.id(run, all))
    }

    /// The items with the ids `NAME-POSITION`, for a batch that has no source.
    package func identified(by name: String) -> ItemBatch {
        identified(as: (0..<count).map { "\(name)-\($0)" }, origin: name)
    }

    private static func id(_ run: String, _ hash: URLFingerprint) -> String {
        var bytes: [UInt8] = []
        bytes.reserveCapacity(run.utf8.count + 33)
        bytes += run.utf8
        bytes.append(UInt8(ascii: "-"))
        for index in 0..<32 {
            let word = index < 16 ? hash.high : hash.low
            let digit = UInt8(truncatingIfNeeded: word >> UInt64(60 - 4 * (index % 16))) & 15
            bytes.append(digit + (digit < 10 ? UInt8(ascii: "0") : UInt8(ascii: "a") - 10))
        }
        return String(decoding: bytes, as: UTF8.self)
    }

    /// The site module's fields that describe how and when a page was fetched, quoted.
    private static let crawlFields = [
        "redirect_chain", "depth", "parent", "wire_bytes", "message", "fetch_ms", "fetched_at",
    ].map { Array("\"\($0)\"".utf8) }

    /// The hash of an item without its crawl fields.
    private static func pageContent(_ line: Span<UInt8>, parsedAs index: borrowing JSONIndex)
        -> URLFingerprint
    {
        var hash = URLFingerprint(high: 0, low: 0)
        index.forEachMember { name, value in
            if isCrawlField(line.extracting(name.source)) { return }
            let text = line.extracting(name.source.lowerBound..<index[value].source.upperBound)
            hash = hash.mixed(with: URLFingerprint(text))
        }
        return hash
    }

    private static func isCrawlField(_ name: Span<UInt8>) -> Bool {
        for field in crawlFields where field.count == name.count {
            var index = 0
            while index < name.count, field[index] == name[index] { index += 1 }
            if index == name.count { return true }
        }
        return false
    }
}

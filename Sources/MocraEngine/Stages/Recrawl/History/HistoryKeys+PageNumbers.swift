import MocraFastPath

/// Up to 0.8.0, the id of a `paginate` list's page included its number. The keys of its items derive from
/// that id, so a page that a history has under it keeps it.
extension HistoryKeys.ID {
    /// By how many places such a page may have moved in its list.
    private static let shiftMax: Int = 64

    func mixed(withNumber number: Int) -> HistoryKeys.ID {
        HistoryKeys.ID(host: host, hash: hash.mixed(with: HistoryKeys.hash(String(number))))
    }

    /// This id, unless the history has the page only under a number. The nearest number wins.
    func asStored(nearNumber number: Int, in reader: HistoryReader) -> HistoryKeys.ID {
        // The page's visit reports a row that cannot be read.
        func exists(_ id: HistoryKeys.ID) -> Bool { (try? reader.page(id)) != nil }
        guard !exists(self) else { return self }
        let numbers = (0...Self.shiftMax).lazy.flatMap { [number &- $0, number &+ $0 &+ 1] }
        return numbers.filter { $0 > 0 }.map { mixed(withNumber: $0) }.first(where: exists) ?? self
    }
}

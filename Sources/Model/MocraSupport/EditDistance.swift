// Levenshtein distance, for "did you mean" suggestions.

/// Source: Wagner and Fischer, "The string-to-string correction problem" (1974).
package enum EditDistance {
    /// The closest of `names`, if its distance is at most a third of its length.
    package static func nearest(to name: String, among names: [String]) -> String? {
        guard name.utf8.count <= 256 else { return nil }
        let nearest = names.map { ($0, between(name, $0)) }.min { $0.1 < $1.1 }
        return nearest.flatMap { name, distance in distance <= name.utf8.count / 3 ? name : nil }
    }

    /// How many bytes must be inserted, deleted or replaced. Complexity: O(n · m).
    private static func between(_ left: String, _ right: String) -> Int {
        let right = Array(right.utf8)
        var row = Array(0...right.count)
        for (index, byte) in left.utf8.enumerated() {
            var diagonal = row[0]
            row[0] = index + 1
            for column in right.indices {
                let replaced = diagonal + (right[column] == byte ? 0 : 1)
                diagonal = row[column + 1]
                row[column + 1] = min(replaced, row[column] + 1, diagonal + 1)
            }
        }
        return row[right.count]
    }
}

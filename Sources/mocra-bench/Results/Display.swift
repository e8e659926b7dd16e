internal import Glibc
internal import MocraEngine

/// Numbers, tables and messages for people.
enum Display {
    /// At least three significant digits, with commas between thousands.
    static func number(_ value: Double) -> String {
        let size = abs(value)
        guard size < 1e15 else { return "\(value)" }
        if size >= 99.95 || value == value.rounded() {
            let digits = Array(String(Int(size.rounded())))
            let grouped = digits.indices.map {
                ($0 > 0 && (digits.count - $0) % 3 == 0 ? "," : "") + String(digits[$0])
            }
            return (value < 0 ? "-" : "") + grouped.joined()
        }
        return fixed(value, digits: size >= 9.995 ? 1 : size >= 0.1 ? 2 : 3)
    }

    static func fixed(_ value: Double, digits: Int) -> String {
        guard abs(value) < 1e12 else { return "\(value)" }
        let scaled = String(Int((abs(value) * pow(10, Double(digits))).rounded()))
        let padded = String(repeating: "0", count: max(0, digits + 1 - scaled.count)) + scaled
        return (value < 0 ? "-" : "") + padded.dropLast(digits) + "." + padded.suffix(digits)
    }

    /// `52 (50–61)`, or the median alone if all rounds agree.
    static func spread(_ figures: RoundFigures) -> String {
        let range = [figures.low, figures.high].map(number)
        return number(figures.median) + (range[0] == range[1] ? "" : " (\(range[0])–\(range[1]))")
    }

    static func count(_ count: Int, _ noun: String) -> String {
        "\(number(Double(count))) \(noun)\(count == 1 ? "" : "s")"
    }

    /// A Markdown table whose first row is the header.
    static func table(_ rows: [[String]]) -> [String] {
        var cells: [[String]] = TextTable.aligned(rows)
        cells.insert(cells[0].map { String(repeating: "-", count: $0.count) }, at: 1)
        return cells.map { "| " + $0.joined(separator: " | ") + " |" }
    }

    /// Writes a line to standard error, so that standard output holds only the result.
    static func status(_ line: String) {
        // A failure to write there cannot be reported anywhere.
        _ = unsafe write(STDERR_FILENO, line + "\n", line.utf8.count + 1)
    }
}

extension Sequence where Element: Hashable {
    /// The elements in order, without repetitions.
    var distinct: [Element] {
        var seen: Set<Element> = []
        return filter { seen.insert($0).inserted }
    }
}

// That each row of a node's specifications has a test, by the list in testdata/specification.txt.
import Foundation
import TestSupport
import Testing

@Suite("The specifications of a node")
struct SpecificationTests {
    private struct Entry {
        let document: String
        /// The first words of the row.
        let row: String
        let test: String
    }

    private static func entries() throws -> [Entry] {
        let text = try Repository.text("Tests/TidyTests/testdata/specification.txt")
        return try text.split(separator: "\n").filter { !$0.hasPrefix("#") }.map { line in
            let colon = try #require(line.firstIndex(of: ":"), "\(line)")
            let rest = line[line.index(colon, offsetBy: 2)...]
            let sign = try #require(rest.firstRange(of: " = "), "no test: \(line)")
            return Entry(
                document: String(line[..<colon]), row: String(rest[..<sign.lowerBound]),
                test: String(rest[sign.upperBound...]))
        }
    }

    @Test("have tests that exist")
    func tests() throws {
        let sources = try Repository.paths().filter { $0.hasPrefix("Tests/") && $0.hasSuffix("Tests.swift") }
            .map(Repository.text).joined()
        let entries = try Self.entries()
        #expect(entries.count > 80)
        for test in Set(entries.map(\.test)) {
            #expect(sources.contains("\"\(test)\"") || sources.contains("`\(test)`"), "no test: \(test)")
        }
    }

    private static let folder = TestData.directory("../spec")

    @Test("have no row that the list lacks", .enabled(if: folder != nil, "the specifications are not here"))
    func rows() throws {
        let folder = try #require(Self.folder)
        let entries = try Self.entries()
        for document in ["config", "http-api", "metrics"] {
            let rows = try readText("\(folder)/\(document).md").split(separator: "\n")
                .filter { $0.hasPrefix("| ") }.dropFirst()
            #expect(rows.count > 15)
            for row in rows {
                #expect(
                    entries.contains { $0.document == document && row.hasPrefix("| \($0.row)") },
                    "\(document): \(row.prefix(120))")
            }
        }
    }
}

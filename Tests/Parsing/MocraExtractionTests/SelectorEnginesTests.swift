// Compares CSS selectors with equivalent XPath expressions, which a separate engine evaluates. Any difference
// is a bug in one of them. MOCRA_SELECTOR_PAGES=10000 tests that many pages, each up to 200 kB.
import Foundation
import MocraExtraction
import MocraFastPath
import TestSupport
import Testing

@Suite struct SelectorEnginesTests {
    private static let pagesWanted = ProcessInfo.processInfo.environment["MOCRA_SELECTOR_PAGES"].flatMap {
        Int($0)
    }

    /// The unchanged files come first, then randomly corrupted excerpts.
    private static func page(_ index: Int, of files: [String], seed: UInt64) throws -> [UInt8] {
        let bytes = Array(try Data(contentsOf: URL(fileURLWithPath: files[index % files.count])))
        guard index >= files.count else {
            // Pages are shortened by default, to keep the test quick.
            return Array(bytes.prefix(pagesWanted == nil ? 8_000 : 200_000))
        }
        var random = SeededRandom(seed: seed &+ UInt64(index))
        let start = Int.random(in: 0...max(0, bytes.count - 6_000), using: &random)
        return PageDamage.damage(Array(bytes[start...].prefix(6_000)), &random)
    }

    struct Findings: Sendable {
        var found = 0
        var differences: [String] = []
        /// Queries that reached the limit on steps, which cannot be compared.
        var undecided: [String] = []
    }

    private static func ask(_ page: [UInt8], _ pairs: [SelectorPair], _ name: String) throws -> Findings {
        let document = HTMLDocument(unsafe page.span.bytes, url: try WebURL("http://a.test/"))
        var findings = Findings()
        for pair in pairs {
            let ours = document.css(pair.css)
            let theirs = document.xpath(pair.xpath)
            if let fault = Self.fault(ours) { findings.differences.append("\(name): \(fault)") }
            if let fault = Self.fault(theirs) {
                guard case .tooCostly = fault else {
                    findings.differences.append("\(name): \(fault)")
                    continue
                }
                findings.undecided.append("\(name): \(fault)")
                continue
            }
            findings.found += ours.count
            if Array(ours) != Array(theirs) {
                findings.differences.append(
                    "\(name): \(pair.css) finds \(ours.count), \(pair.xpath) finds \(theirs.count)")
            }
        }
        return findings
    }

    /// The error that made a selection empty; nil if it simply has no match.
    private static func fault(_ selection: HTMLSelection) -> ExtractionError? {
        do throws(ExtractionError) {
            _ = selection.isEmpty ? try selection.first() : ""
            return nil
        } catch {
            if case .missing = error { return nil }
            return error
        }
    }

    @Test(
        "equivalent CSS and XPath selectors find the same elements in real and corrupted pages",
        .timeLimit(.minutes(300)))
    func cssFindsWhatXPathFinds() async throws {
        let files = try DocumentationPages.files()
        let count = Self.pagesWanted ?? 200
        let seed = Self.pagesWanted == nil ? UInt64.random(in: 0...UInt64.max) : 9_535
        let pairs = SelectorPairs.make(200, seed: seed)
        // A short run samples equal numbers of unchanged and corrupted pages.
        let step = Self.pagesWanted == nil ? 2 * files.count / count : 1
        let workers = 4
        let all = try await withThrowingTaskGroup(of: Findings.self) { group in
            for worker in 0..<workers {
                group.addTask {
                    var all = Findings()
                    for index in stride(from: worker, to: count, by: workers) {
                        let page = try Self.page(index * step, of: files, seed: seed)
                        let one = try Self.ask(page, pairs, "seed \(seed), page \(index * step)")
                        all.found += one.found
                        all.differences += one.differences
                        all.undecided += one.undecided
                    }
                    return all
                }
            }
            return try await group.reduce(into: Findings()) {
                $0.found += $1.found
                $0.differences += $1.differences
                $0.undecided += $1.undecided
            }
        }
        #expect(
            all.differences.isEmpty,
            "\(all.differences.count): \(all.differences.prefix(5).joined(separator: "\n"))")
        // At most one query in 100,000 may be aborted.
        #expect(all.undecided.count <= count * pairs.count / 100_000, "\(all.undecided)")
        #expect(all.found > 100 * count, "seed \(seed): the selectors find next to nothing")
        if Self.pagesWanted != nil {
            print("\(count) pages, \(pairs.count) selectors, \(all.found) found, undecided: \(all.undecided)")
        }
    }
}

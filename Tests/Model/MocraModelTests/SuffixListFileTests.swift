import TestSupport
import Testing

@testable import MocraModel

@Suite("Installed public suffix lists")
struct SuffixListFileTests {
    @Test func `the newest complete Public Suffix List is used, unless the built-in one is newer`() throws {
        let end = "// ===END ICANN DOMAINS===\n"
        let directories = try [(2_001, end), (2_902, end), (2_901, end), (2_903, "")].map { year, end in
            let directory = try TemporaryDirectory()
            _ = try directory.write("public_suffix_list.dat", "// VERSION: \(year)-01-02_UTC\ncom\n\(end)")
            return directory
        }
        defer { withExtendedLifetime(directories) {} }
        #expect(SuffixListFile.newest(in: directories.map(\.path))?.date == "2902-01-02")
        #expect(SuffixListFile.newest(in: [directories[0].path]) == nil)
    }
}

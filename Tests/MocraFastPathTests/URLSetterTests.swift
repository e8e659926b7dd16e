// Tests URL setters against the URL Standard's test data and mocra's length limit.

import Foundation
import TestSupport
import Testing

@testable import MocraFastPath
@testable import MocraHTTP

@Suite("URL setters")
struct URLSetterTests {
    @Test(.enabled(if: TestData.directory("url") != nil, "the url test data is absent"))
    func urlSettersPassTheURLStandardsTestCases() throws {
        let directory = try #require(TestData.directory("url"))
        let data = try Data(contentsOf: URL(fileURLWithPath: directory + "/setters_tests.json"))
        let repaired = Data(withoutLoneSurrogates([UInt8](data)))
        var ran = 0
        for (attribute, tests) in try JSONDecoder().decode([String: Setters].self, from: repaired) {
            for test in tests.cases where attribute != "comment" {
                var url = try URLRecord(test.href)
                try set(attribute, of: &url, to: test.newValue)
                let attributes = URLAttributes(url)
                for (name, value) in test.expected {
                    #expect(attributes[name] == value, "\(attribute) of \(test.href) := \(test.newValue)")
                }
                ran += 1
            }
        }
        #expect(ran >= 278, "\(ran) cases")
    }

    private func set(_ attribute: String, of url: inout URLRecord, to text: String) throws {
        switch attribute {
        case "protocol": url.setScheme(text)
        case "username": url.setUsername(text)
        case "password": url.setPassword(text)
        case "host": url.setHostAndPort(text)
        case "hostname": url.setHost(text)
        case "port": url.setPort(text)
        case "pathname": url.setPath(text)
        case "search": url.setQuery(text)
        case "hash": url.setFragment(text)
        case "href": url = try URLRecord(text)
        default: Issue.record("unknown attribute \(attribute)")
        }
    }

    private struct Setter: Decodable {
        var href: String
        var newValue: String
        var expected: [String: String]

        enum CodingKeys: String, CodingKey {
            case href, expected
            case newValue = "new_value"
        }
    }

    /// The cases of one attribute. The file's "comment" entry has only strings, and so no cases.
    private struct Setters: Decodable {
        var cases: [Setter]

        init(from decoder: any Decoder) throws {
            cases = try decoder.singleValueContainer().decode([Lenient<Setter>].self).compactMap(\.element)
        }
    }

    @Test("a URL setter that refuses its value leaves the URL unchanged")
    func whatIsNotTakenChangesNothing() throws {
        let url = try URLRecord("https://u:p@h:81/a?b#c")
        let long = String(repeating: "{", count: WebURL.lengthBytesMax / 2)
        let changes: [(inout URLRecord) -> Bool] = [
            { $0.setScheme("mailto") }, { $0.setScheme("1") }, { $0.setHost("") }, { $0.setHost("a b") },
            { $0.setHost("\u{378}") }, { $0.setHostAndPort("[") }, { $0.setPort("x") },
            { $0.setPort("65536") },
            { $0.setUsername(long) }, { $0.setPassword(long) }, { $0.setPath(long) },
            { $0.setScheme(long + long + long) }, { $0.setFragment(String(repeating: "a", count: 1 << 20)) },
        ]
        for (index, change) in changes.enumerated() {
            var changed = url
            #expect(!change(&changed), "\(index)")
            #expect(changed == url, "\(index)")
        }
        var opaque = try URLRecord("mailto:a@b")
        #expect(
            !opaque.setPath("c") && !opaque.setHost("h") && !opaque.setPort("1") && !opaque.setUsername("u"))
        #expect(opaque.href == "mailto:a@b")
    }

    @Test("setting a URL component to the empty string removes it")
    func partsGoAway() throws {
        var url = try URLRecord("https://u:p@h:81/a?b#c")
        #expect(url.setUsername("") && url.setPassword("") && url.setPort("") && url.setPath(""))
        #expect(url.setQuery("") && url.setFragment("") && url.href == "https://h/")
        #expect(url.setHost("münchen.de") && url.href == "https://xn--mnchen-3ya.de/")
    }
}

// Runs every case of the URL Standard's test data. Only URLRecord parses schemes other than http and https.

import Foundation
import TestSupport
import Testing

@testable import MocraFastPath
@testable import MocraHTTP

struct URLTestCase: Decodable, Sendable {
    var input: String
    var base: String?
    var failure: Bool?
    var href: String?
    var origin: String?
    var `protocol`: String?
    var username: String?
    var password: String?
    var host: String?
    var hostname: String?
    var port: String?
    var pathname: String?
    var search: String?
    var hash: String?
}

/// An entry in a list that mixes cases with comments. `element` is nil for a comment.
struct Lenient<Element: Decodable>: Decodable {
    var element: Element?

    init(from decoder: any Decoder) throws {
        let container = try decoder.singleValueContainer()
        // A comment is a bare string; anything else must be a case.
        if (try? container.decode(String.self)) == nil { element = try container.decode(Element.self) }
    }
}

/// Reads a list of cases; lone surrogates, which no UTF-8 text can hold, become U+FFFD as in a USVString.
func urlTestCases<Case: Decodable>(_ name: String, as type: Case.Type) throws -> [Case] {
    let directory = try #require(TestData.directory("url"))
    let data = try Data(contentsOf: URL(fileURLWithPath: directory + "/" + name))
    let repaired = Data(withoutLoneSurrogates([UInt8](data)))
    return try JSONDecoder().decode([Lenient<Case>].self, from: repaired).compactMap(\.element)
}

func withoutLoneSurrogates(_ json: [UInt8]) -> [UInt8] {
    func escape(_ at: Int) -> UInt32? {
        guard at + 6 <= json.count, json[at] == UInt8(ascii: "\\"), json[at + 1] == UInt8(ascii: "u") else {
            return nil
        }
        return UInt32(String(decoding: json[(at + 2)..<(at + 6)], as: UTF8.self), radix: 16)
    }
    var result: [UInt8] = []
    var index = 0
    while index < json.count {
        guard json[index] == UInt8(ascii: "\\") else {
            result.append(json[index])
            index += 1
            continue
        }
        guard let unit = escape(index), (0xD800..<0xE000).contains(unit) else {
            // Two bytes at once, so that an escaped reverse solidus does not start another escape.
            result += json[index..<min(index + 2, json.count)]
            index += 2
            continue
        }
        if unit < 0xDC00, let next = escape(index + 6), (0xDC00..<0xE000).contains(next) {
            result += json[index..<(index + 12)]
            index += 12
        } else {
            result += Array("\\uFFFD".utf8)
            index += 6
        }
    }
    return result
}

@Suite(
    "URL Standard test data", .enabled(if: TestData.directory("url") != nil, "the url test data is absent"))
struct URLDataTests {
    @Test("URLRecord passes every parsing test of the WHATWG URL Standard")
    func everyCaseParsesAsTheStandardSays() throws {
        let tests = try urlTestCases("urltestdata.json", as: URLTestCase.self)
        for test in tests {
            let input = test.input.debugDescription
            do {
                let base = try test.base.map { (text) throws(MocraFastPath.URLError) in try URLRecord(text) }
                let url = try URLRecord(test.input, base: base)
                #expect(test.failure != true, "\(input) parsed as \(url), expected a failure")
                if test.failure != true { compare(url, with: test) }
            } catch {
                #expect(test.failure == true, "\(input): \(error), expected \(test.href ?? "")")
            }
        }
        #expect(tests.count >= 891, "fewer cases than the data holds were run")
    }

    private func compare(_ url: URLRecord, with test: URLTestCase) {
        let input = test.input.debugDescription
        let attributes = URLAttributes(url)
        #expect(attributes.href == test.href, "\(input)")
        #expect(attributes.protocol == test.protocol, "\(input)")
        #expect(attributes.username == test.username, "\(input)")
        #expect(attributes.password == test.password, "\(input)")
        #expect(attributes.host == test.host, "\(input)")
        #expect(attributes.hostname == test.hostname, "\(input)")
        #expect(attributes.port == test.port, "\(input)")
        #expect(attributes.pathname == test.pathname, "\(input)")
        #expect(attributes.search == test.search, "\(input)")
        #expect(attributes.hash == test.hash, "\(input)")
        if let origin = test.origin { #expect(url.origin ?? "null" == origin, "\(input)") }
    }

    /// WebURL is the parser on the hot path, and supports only http and https.
    @Test("WebURL passes the URL Standard's http and https tests, and refuses other schemes")
    func everyHTTPCaseParsesAsTheStandardSays() throws {
        var parsed = 0, failed = 0, refused = 0
        for test in try urlTestCases("urltestdata.json", as: URLTestCase.self) {
            let input = test.input.debugDescription
            let base = test.base.flatMap { try? WebURL($0) }  // A non-HTTP base becomes nil.
            let isHTTP = test.href.map { $0.hasPrefix("http:") || $0.hasPrefix("https:") }
            do {
                let url = try WebURL(test.input, base: base)
                parsed += 1
                #expect(isHTTP == true, "\(input) parsed as \(url), expected \(test.href ?? "a failure")")
                if isHTTP == true { compare(url, with: test) }
            } catch {
                #expect(isHTTP != true, "\(input): \(error), expected \(test.href ?? "")")
                // A valid URL may be refused only for its own scheme or its base's.
                switch error {
                case _ where isHTTP == nil: failed += 1
                case .unsupportedScheme(let scheme):
                    refused += 1
                    #expect(scheme + ":" == test.protocol, "\(input)")
                default:
                    refused += 1
                    #expect(test.base != nil && base == nil, "\(input): \(error)")
                }
            }
        }
        print("urltestdata: \(parsed) parsed, \(failed) failures, \(refused) refused for the scheme")
        #expect(parsed >= 247 && failed >= 267 && parsed + failed + refused >= 891, "not all cases were run")
    }

    private func compare(_ url: WebURL, with test: URLTestCase) {
        let input = test.input.debugDescription
        let port = url.port.map { String($0) } ?? ""
        let search = url.query.map { $0.isEmpty ? "" : "?" + $0 } ?? ""
        let hash = url.fragment.map { $0.isEmpty ? "" : "#" + $0 } ?? ""
        #expect(url.href == test.href, "\(input)")
        #expect(url.scheme + ":" == test.protocol, "\(input)")
        #expect(String(url.username) == test.username, "\(input)")
        #expect(String(url.password) == test.password, "\(input)")
        #expect(url.authority == test.host, "\(input)")
        #expect(String(url.host) == test.hostname, "\(input)")
        #expect(port == test.port, "\(input)")
        #expect(String(url.path) == test.pathname, "\(input)")
        #expect(search == test.search, "\(input)")
        #expect(hash == test.hash, "\(input)")
        if let origin = test.origin { #expect(url.origin == origin, "\(input)") }
        #expect(url.requestTarget == url.path + (url.query.map { "?" + $0 } ?? ""), "\(input)")
    }

    @Test("a serialised URL parses to the same URL")
    func parsingTheSerialisationGivesItBack() throws {
        var parsed = 0
        for test in try urlTestCases("urltestdata.json", as: URLTestCase.self) {
            for text in [test.input, test.href, test.base].compactMap({ $0 }) {
                // The other tests cover URLs that fail to parse.
                if let record = try? URLRecord(text) { #expect(try URLRecord(record.href) == record) }
                guard let url = try? WebURL(text) else { continue }
                let again = try WebURL(url.href)
                #expect(again.href == url.href)
                #expect(again.host == url.host && again.path == url.path && again.query == url.query)
                #expect(again.username == url.username && again.password == url.password)
                let canonical = url.canonicalized()
                let reparsed = try WebURL(canonical.href)
                #expect(reparsed.href == canonical.href)
                #expect(reparsed.query == canonical.query && reparsed.fragment == canonical.fragment)
                #expect(canonical.canonicalized().href == canonical.href)
                parsed += 1
            }
        }
        #expect(parsed >= 638, "\(parsed) URLs parsed")
    }

    private struct ToASCIICase: Decodable, Sendable {
        var input: String
        var output: String?
    }

    /// Percent-encodes the characters that would end a host or be stripped from a URL.
    private func spelled(_ host: String) -> String {
        host.unicodeScalars.reduce(into: "") { text, scalar in
            if scalar.value <= 0x20 || "/\\?#@:%".unicodeScalars.contains(scalar) {
                text += "%" + (scalar.value < 16 ? "0" : "") + String(scalar.value, radix: 16)
            } else {
                text.unicodeScalars.append(scalar)
            }
        }
    }

    @Test(
        "host names convert to ASCII as in the URL Standard's IDNA test data",
        arguments: [("toascii.json", 87), ("IdnaTestV2.json", 2671)])
    func everyHostMapsAsTheStandardSays(_ file: String, _ count: Int) throws {
        let tests = try urlTestCases(file, as: ToASCIICase.self)
        for test in tests {
            guard !test.input.isEmpty else {
                // IDNA accepts the empty name, but a URL's host must not be empty.
                #expect(String(decoding: try IDNA.toASCII("".unicodeScalars), as: UTF8.self) == test.output)
                #expect(throws: MocraFastPath.URLError.invalidHost("")) { try WebURL("https:///") }
                continue
            }
            // The data gives an expected failure as nil.
            let domain = try? URLParser.domainToASCII(Array(test.input.utf8), "")
            let name = domain.map { String(decoding: $0, as: UTF8.self) }
            #expect(name == test.output, "\(test.input.debugDescription)")
            let host = try? String(WebURL("https://\(spelled(test.input))/x").host)
            #expect(host == test.output, "\(test.input.debugDescription)")
            let other = try? URLRecord("wss://\(spelled(test.input))/x").host
            #expect(other == test.output, "\(test.input.debugDescription)")
        }
        #expect(tests.count >= count, "\(tests.count) hosts")
    }

    private struct PercentCase: Decodable, Sendable {
        var input: String
        var output: [String: String]
    }

    @Test("queries in legacy encodings match the URL Standard's test data")
    func queriesAreEncodedAsTheirPageIs() throws {
        let tests = try urlTestCases("percent-encoding.json", as: PercentCase.self)
        var columns = 0
        for test in tests {
            for (label, expected) in test.output {
                let encoding = try #require(URLQueryEncoding(label: label))
                let url = try WebURL("https://h/?" + test.input, queryEncoding: encoding)
                #expect(url.query.map { String($0) } == expected, "\(label)")
                let record = try URLRecord("ftp://h/?" + test.input, queryEncoding: encoding)
                #expect(record.query == expected, "\(label)")
                columns += 1
            }
            let expected = try #require(test.output["utf-8"])
            #expect(try WebURL("https://h/?" + test.input).query.map { String($0) } == expected)
            #expect(try URLRecord("ftp://h/?" + test.input).query == expected)
        }
        #expect(tests.count >= 7 && columns >= 16, "\(columns) columns in \(tests.count) rows")
    }
}

/// A record's values for the attributes of the Standard's `URL` interface (§6.2).
struct URLAttributes {
    private let values: [String: String]

    init(_ url: URLRecord) {
        values = [
            "href": url.href, "protocol": url.scheme + ":", "username": url.username,
            "password": url.password, "host": url.authority, "hostname": url.host ?? "",
            "port": url.port.map { String($0) } ?? "", "pathname": url.path,
            "search": url.query.map { $0.isEmpty ? "" : "?" + $0 } ?? "",
            "hash": url.fragment.map { $0.isEmpty ? "" : "#" + $0 } ?? "",
        ]
    }

    subscript(_ name: String) -> String? { values[name] }

    var href: String? { self["href"] }
    var `protocol`: String? { self["protocol"] }
    var username: String? { self["username"] }
    var password: String? { self["password"] }
    var host: String? { self["host"] }
    var hostname: String? { self["hostname"] }
    var port: String? { self["port"] }
    var pathname: String? { self["pathname"] }
    var search: String? { self["search"] }
    var hash: String? { self["hash"] }
}

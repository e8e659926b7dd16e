// Malformed heads that browsers read, with their expected meaning.
import CMocraIO

enum LenientHeadTables {
    static let all: [HeadCase] = statusLines + ignoredLines + repairedLines + chunked + unknownLengths

    private static let unknownLengths: [HeadCase] = ["", "-1"].map { (value: String) in
        .accepts(
            "unknown length \(value)", "HTTP/1.1 200 OK\r\nContent-Length: \(value)\r\n\r\n",
            ParsedHead(headers: [["Content-Length", value]]))
    }

    private static let statusLines: [HeadCase] = [
        " HTTP/1.1 200 OK", "http/1.1 200 OK", "HTTP/2 200 OK", "HTTP/2.0 200 OK", "HTTP/1.1\t200\tOK",
        "HTTP/1.1  200 OK", "HTTP/1.1 200OK", "\u{ef}\u{bb}\u{bf}HTTP/1.1 200 OK", "\n\n\nHTTP/1.1 200 OK",
    ].map { (line: String) in .accepts(line.debugDescription, line + "\r\n\r\n", ParsedHead()) }

    private static let ignoredLines: [HeadCase] = [
        "A b: c", ": b", ":", "A", "A=b", " A: b", "\u{e9}: b", "(A): b", "A\r: b", "\r",
        "no name\r\n folded: x",
        "HTTP/1.1 404 Not Found", "Content Length: 9", "Set-Cookie: a=\u{1}b", "set-cookie: a=b\u{7f}",
    ].map { line($0, []) }

    private static let repairedLines: [HeadCase] = [
        line("A: b\u{1}c", [["A", "b\u{1}c"]]), line("A: b\r", [["A", "b"]]), line("\rA: b", [["A", "b"]]),
        line("A: b\rC: d", [["A", "b"], ["C", "d"]]), line("Set-Cookie: a=b\r", [["Set-Cookie", "a=b"]]),
        line("Content-Length:\r\n 2", [["Content-Length", "2"]]),
        line("Content-Length : 2", [["Content-Length", "2"]], folded: false),
        line("Transfer-Encoding: identity", [["Transfer-Encoding", "identity"]], folded: false),
        line("Transfer-Encoding: utf-8", [["Transfer-Encoding", "utf-8"]], folded: false),
        line("Transfer-Encoding:", [["Transfer-Encoding", ""]], folded: false),
    ]

    private static let chunked: [HeadCase] = [
        chunks(after: ["Content-Length", "3"]), chunks(after: ["Content-Length", "0"]),
        chunks(after: ["Transfer-Encoding", "chunked"]),
        chunks(after: ["Transfer-Encoding", "identity, chunked,"]),
        chunks(after: ["Connection", "keep-alive"], minorVersion: 0),
    ]

    /// A head with a malformed line. The Content-Length after it applies, but the connection is not reused.
    private static func line(_ line: String, _ headers: [[String]], folded: Bool = true) -> HeadCase {
        .accepts(
            line.debugDescription, "HTTP/1.1 200 OK\r\n\(line)\r\nContent-Length: 2\r\n\r\n",
            ParsedHead(
                framing: MOCRA_FRAMING_LENGTH, contentLength: 2, keepAlive: false,
                headers: headers + [["Content-Length", "2"]], folded: folded))
    }

    private static func chunks(after field: [String], minorVersion: Int = 1) -> HeadCase {
        .accepts(
            "chunked after \(field)",
            "HTTP/1.\(minorVersion) 200 OK\r\n\(field[0]): \(field[1])\r\nTransfer-Encoding: chunked\r\n\r\n",
            ParsedHead(
                minorVersion: minorVersion, framing: MOCRA_FRAMING_CHUNKED, keepAlive: false,
                headers: [field, ["Transfer-Encoding", "chunked"]]))
    }
}

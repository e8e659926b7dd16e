import MocraFastPath

/// What a conditional request sends back to the server (RFC 9110 §13.1).
struct Validators: Sendable, Equatable {
    var entityTag = ""
    var lastModified = ""

    var isEmpty: Bool { entityTag.isEmpty && lastModified.isEmpty }

    init() {}

    init(_ response: borrowing Response) {
        guard response.status == 200 else { return }
        let modified = response.header("last-modified")
        // A second edit within the same second would have the same validators (RFC 9110 §8.8.2.2).
        if modified != nil, modified == response.header("date") { return }
        (entityTag, lastModified) = (Self.sendable(response.header("etag")), Self.sendable(modified))
    }

    /// Whether a module has made the request conditional itself.
    static func areSet(in request: Request) -> Bool {
        request.headers.contains { $0.name.lowercased().hasPrefix("if-") }
    }

    /// Whether two entity tags differ at most by weakness, or by the suffix that a server adds for a coding.
    static func isSameVersion(_ first: String, _ second: String) -> Bool {
        func version(_ tag: String) -> Substring {
            let text = tag.dropFirst(tag.hasPrefix("W/") ? 2 : 0).filter { $0 != "\"" }
            let coding = ["gzip", "br", "zstd", "deflate", "df"].first {
                text.hasSuffix($0) && "-;".contains(text.dropLast($0.count).last ?? " ")
            }
            return text.dropLast(coding.map { $0.count + 1 } ?? 0)
        }
        return version(first) == version(second)
    }

    private static func sendable(_ value: String?) -> String {
        guard let value, value.utf8.count <= 256, value.utf8.allSatisfy({ (0x20..<0x7F).contains($0) })
        else { return "" }
        return value
    }
}

extension Note<Validators> {
    /// Set once the step of a module that tracks changes has parsed the page.
    static let validators: Note = Note()
}

/// Serializes requests as HTTP/1.1 (RFC 9112 §3) into the caller's memory, adding the default headers.
package struct RequestWriter: Sendable {
    /// `User-Agent`, `Accept` and `Accept-Encoding`, ready to copy.
    private let usual: [UInt8]
    private let userAgent: String
    /// The complete header line, or empty.
    private let acceptEncoding: String

    /// An empty `acceptEncoding` is not sent.
    package init(userAgent: String, acceptEncoding: String) throws(FetchError) {
        guard Self.isValue(userAgent) else {
            throw .configuration("the user agent contains control characters: \(userAgent.debugDescription)")
        }
        guard Self.isValue(acceptEncoding) else {
            throw .configuration(
                "the accepted encodings contain control characters: \(acceptEncoding.debugDescription)")
        }
        self.userAgent = userAgent
        self.acceptEncoding = acceptEncoding.isEmpty ? "" : "Accept-Encoding: \(acceptEncoding)\r\n"
        usual = Array("User-Agent: \(userAgent)\r\nAccept: */*\r\n\(self.acceptEncoding)".utf8)
    }

    /// An upper bound on the bytes that `write` needs for `request`.
    package func capacity(for request: FetchRequest, through route: FetchRoute? = nil) -> Int {
        var size = request.method.utf8.count + request.url.targetRange.count + usual.count + 64
        size += request.url.hostRange.count + 16
        size += request.transfer?.rawTarget?.utf8.count ?? 0
        if request.expectsContinue { size += Self.expect.utf8.count }
        if let route, route.isForward {
            size += request.url.hostRange.count + 64 + 2 * route.proxy.text.count
        }
        for field in request.headers { size += field.name.utf8.count + field.value.utf8.count + 4 }
        return size + request.body.count
    }

    private static let expect = "Expect: 100-continue\r\n"

    /// Writes `request` and returns how many bytes it took, and how many of them are its head.
    /// - Errors: `.config` when a field or the method could smuggle a second request.
    package func write(
        _ request: FetchRequest, through route: FetchRoute? = nil,
        into memory: UnsafeMutableBufferPointer<UInt8>
    ) throws(FetchError) -> (count: Int, head: Int) {
        guard Self.isToken(request.method) else {
            throw .configuration("the method \(request.method.debugDescription) is not a token")
        }
        guard request.content == nil || request.body.isEmpty else {
            throw .configuration("a request can set `body` or `content`, but not both")
        }
        guard request.content?.length ?? 0 >= 0 else {
            throw .configuration("the length of a request's content must not be negative")
        }
        var output = unsafe Output(memory: memory)
        output.append(request.method)
        output.append(" ")
        let forward = route.flatMap { $0.isForward ? $0.proxy : nil }
        if forward != nil { writeOrigin(request.url, into: &output) }
        if let target = request.transfer?.rawTarget {
            output.append(target)
        } else {
            output.append(request.url.targetRange, of: request.url)
        }
        output.append(" HTTP/1.1\r\n")
        var given = Given()
        for field in request.headers {
            guard field.isValid else {
                // The value may be a secret.
                throw .configuration(
                    "the header \(field.name.debugDescription) is invalid: its name is not a token, or its"
                        + " value has control characters")
            }
            guard given.note(field, bodyBytes: request.contentLength) else {
                throw .configuration(
                    "the header \(field.name) conflicts with the framing, or must not be sent to an origin"
                )
            }
        }
        if !given.host {
            output.append("Host: ")
            output.append(request.url.hostRange, of: request.url)
            if let port = request.url.port { output.append(":\(port)") }
            output.append("\r\n")
        }
        writeUsual(given, into: &output)
        if let forward { writeAuthorization(forward, into: &output) }
        for field in request.headers {
            output.append(field.name)
            output.append(": ")
            output.append(field.value)
            output.append("\r\n")
        }
        // A method that usually has content says so even when there is none (RFC 9110 §8.6).
        let expectsContent = request.method == "POST" || request.method == "PUT" || request.method == "PATCH"
        if let length = request.contentLength {
            if !given.contentLength, length > 0 || request.content != nil || expectsContent {
                output.append("Content-Length: \(length)\r\n")
            }
        } else if !request.upgrades {
            output.append("Transfer-Encoding: chunked\r\n")
        }
        if request.expectsContinue { output.append(Self.expect) }
        output.append("\r\n")
        let head = output.count
        output.append(request.body)
        return (output.count, head)
    }

    /// Writes the scheme and authority of an absolute-form target (RFC 9112 §3.2.2).
    private func writeOrigin(_ url: WebURL, into output: inout Output) {
        output.append("http://")
        output.append(url.hostRange, of: url)
        if let port = url.port { output.append(":\(port)") }
    }

    private func writeAuthorization(_ proxy: FetchProxy, into output: inout Output) {
        guard let username = proxy.username else { return }
        output.append("Proxy-Authorization: ")
        output.append(BasicCredentials.field(Array("\(username):\(proxy.password)".utf8)))
        output.append("\r\n")
    }

    private func writeUsual(_ given: Given, into output: inout Output) {
        if !given.userAgent && !given.accept && !given.acceptEncoding {
            output.append(usual)
            return
        }
        if !given.userAgent { output.append("User-Agent: \(userAgent)\r\n") }
        if !given.accept { output.append("Accept: */*\r\n") }
        if !given.acceptEncoding { output.append(acceptEncoding) }
    }

    /// RFC 9110 §5.6.2.
    static func isToken(_ text: String) -> Bool {
        !text.isEmpty
            && text.utf8.allSatisfy { byte in
                switch byte {
                case UInt8(ascii: "a")...UInt8(ascii: "z"), UInt8(ascii: "A")...UInt8(ascii: "Z"),
                    UInt8(ascii: "0")...UInt8(ascii: "9"):
                    return true
                default:
                    return "!#$%&'*+-.^_`|~".utf8.contains(byte)
                }
            }
    }

    /// RFC 9110 §5.5: no control characters but the tab.
    static func isValue(_ text: String) -> Bool {
        text.utf8.allSatisfy { $0 >= 0x20 && $0 != 0x7f || $0 == 0x09 }
    }
}

extension FetchRequest {
    /// The length of `body` or `content`, or nil if it is unknown.
    package var contentLength: Int? {
        content.map(\.length) ?? body.count
    }
}

/// The default headers that a request overrides.
private struct Given {
    var host = false
    var userAgent = false
    var accept = false
    var acceptEncoding = false
    var contentLength = false

    /// Records a header. Returns false for one that would change the request's framing or meaning: a second
    /// Host or Content-Length, a wrong length, Transfer-Encoding or Expect (RFC 9112 §3.2, §6.3).
    mutating func note(_ field: HeaderField, bodyBytes: Int?) -> Bool {
        switch field.name.lowercased() {
        case "host":
            defer { host = true }
            return !host
        case "content-length":
            defer { contentLength = true }
            return !contentLength && bodyBytes.map { field.value == String($0) } ?? false
        case "transfer-encoding", "expect":
            return false
        case "proxy-authorization":
            // This could leak to the origin. Proxy credentials belong in the proxy's URL.
            return false
        case "accept": accept = true
        case "user-agent": userAgent = true
        case "accept-encoding": acceptEncoding = true
        default: break
        }
        return true
    }
}

/// Appends to memory that is large enough; running over it is a programmer's error.
@safe private struct Output {
    let memory: UnsafeMutableBufferPointer<UInt8>
    var count = 0

    init(memory: UnsafeMutableBufferPointer<UInt8>) {
        unsafe self.memory = memory
    }

    mutating func append(_ range: Range<Int>, of url: WebURL) {
        url.withBytes(in: range) { bytes in unsafe bytes.withUnsafeBufferPointer { unsafe copy($0) } }
    }

    mutating func append(_ text: some StringProtocol) {
        let copied: Void? = text.utf8.withContiguousStorageIfAvailable { bytes in
            unsafe copy(bytes)
        }
        if copied == nil { append(Array(text.utf8)) }
    }

    mutating func append(_ bytes: [UInt8]) {
        unsafe bytes.withUnsafeBufferPointer { unsafe copy($0) }
    }

    private mutating func copy(_ bytes: UnsafeBufferPointer<UInt8>) {
        unsafe precondition(bytes.count <= memory.count - count)
        guard let source = bytes.baseAddress, let target = unsafe memory.baseAddress else { return }
        unsafe (target + count).update(from: source, count: bytes.count)
        count += bytes.count
    }
}

extension FetchRequest {
    /// Validates the request as a fetcher would before sending it, for mocks and other substitutes.
    /// - Errors: the same `.config` errors as a fetcher.
    package func checkFields() throws(FetchError) {
        _ = try text(userAgent: "", acceptEncoding: "")
    }

    /// The bytes that a fetcher with these defaults sends over HTTP/1.1, without a proxy.
    /// - Errors: the same `.config` errors as a fetcher.
    package func text(userAgent: String, acceptEncoding: String) throws(FetchError) -> [UInt8] {
        let writer = try RequestWriter(userAgent: userAgent, acceptEncoding: acceptEncoding)
        let capacity = writer.capacity(for: self)
        var failure: FetchError?
        let text = unsafe [UInt8](unsafeUninitializedCapacity: capacity) { memory, count in
            do throws(FetchError) {
                count = unsafe try writer.write(self, into: memory).count
            } catch {
                failure = error
            }
        }
        if let failure { throw failure }
        return text
    }
}

// sources: Client/MocraHTTP/URL MocraFastPath/URL
// sources: Client/MocraHTTP/Text/EncodingIndex.swift Client/MocraHTTP/Text/EncodingIndex+Corrections.swift
// modules: CXXHash CPSL
// libraries: xxhash psl
// libFuzzer entry for the URL parsers. WebURL and URLRecord agree on http and https URLs, with or without a
// base. Reparsing a URL does not change it, its components concatenate to the whole URL, and canonicalisation
// is idempotent.
//
// An input is a URL reference, optionally followed by a newline and a base URL. It is also parsed with a
// query encoding. The input's length selects that encoding, so corpus files need no extra byte for it.

@_cdecl("LLVMFuzzerTestOneInput")
public func fuzzOne(_ data: UnsafePointer<UInt8>, _ size: Int) -> CInt {
    let input = unsafe Array(UnsafeBufferPointer(start: data, count: size))
    let parts = input.split(separator: UInt8(ascii: "\n"), maxSplits: 1, omittingEmptySubsequences: false)
    let reference = Array(parts.first ?? [])
    let base = parts.count > 1 ? try? WebURL(utf8: Array(parts[1]).span) : nil
    if let base { check(base) }
    let url = try? WebURL(utf8: reference.span, base: base)
    if let url { check(url) }
    let record = try? URLRecord(
        String(decoding: reference, as: UTF8.self), base: base.map { try! URLRecord($0.href) })
    if let record { precondition((try! URLRecord(record.href)) == record) }
    let isHTTP = record?.scheme == "http" || record?.scheme == "https"
    precondition(url?.href == (isHTTP ? record?.href : nil))
    checkEncoded(reference, base, URLQueryEncoding.all[size % URLQueryEncoding.all.count])
    return 0
}

/// Both parsers agree in any encoding, and reparsing in that encoding or in UTF-8 changes nothing.
private func checkEncoded(_ reference: [UInt8], _ base: WebURL?, _ encoding: URLQueryEncoding) {
    precondition(encoding.isAvailable)
    let url = try? WebURL(utf8: reference.span, base: base, queryEncoding: encoding)
    let record = try? URLRecord(
        String(decoding: reference, as: UTF8.self), base: base.map { try! URLRecord($0.href) },
        queryEncoding: encoding)
    let isHTTP = record?.scheme == "http" || record?.scheme == "https"
    precondition(url?.href == (isHTTP ? record?.href : nil))
    guard let url else { return }
    precondition(url.href.utf8.allSatisfy { (0x21...0x7e).contains($0) })
    precondition((try! WebURL(url.href, queryEncoding: encoding)) == url && (try! WebURL(url.href)) == url)
}

private func check(_ url: WebURL) {
    precondition(url.href.utf8.count <= WebURL.lengthBytesMax)
    precondition(url.href.utf8.allSatisfy { (0x21...0x7e).contains($0) })
    precondition((try! WebURL(url.href)) == url)
    // An absolute URL resolves to itself against any base.
    precondition((try! WebURL(url.href, base: try! WebURL("http://other.test/x"))) == url)
    precondition(url.requestTarget.hasPrefix(url.path))
    precondition(url.path.first == "/" && !url.host.isEmpty)
    if !url.hasCredentials {
        precondition(url.origin + url.requestTarget + (url.fragment.map { "#" + $0 } ?? "") == url.href)
    }
    precondition(!url.withoutCredentials.hasCredentials && url.withoutCredentials.host == url.host)
    let canonical = url.canonicalized()
    precondition(canonical.canonicalized() == canonical)
    precondition((try! WebURL(canonical.href)) == canonical)
    precondition(canonical.host == url.host && canonical.effectivePort == url.effectivePort)
    precondition(canonical.fingerprint == canonical.canonicalized().fingerprint)
    let everyRule = URLCanonicalization(rawValue: 511)
    let strict = url.canonicalized(everyRule)
    precondition(strict.canonicalized(everyRule) == strict && (try! WebURL(strict.href)) == strict)
    precondition(strict.host == url.host && strict.query == (try! WebURL(strict.href)).query)
    precondition(url.sortForm.utf8.count <= url.href.utf8.count)
    if let domain = url.registrableDomain {
        precondition(!url.hostIsAddress && url.host.contains(domain) && domain.contains("."))
    }
}

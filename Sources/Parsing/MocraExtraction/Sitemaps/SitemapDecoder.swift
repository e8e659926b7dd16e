// Incrementally decodes a sitemap to UTF-8. The byte order mark gives the encoding, or else the XML
// declaration. The default is UTF-8.

import MocraFastPath

/// Detects the encoding from the first bytes, then decodes the input in chunks that end between characters.
struct SitemapDecoder: Sendable {
    /// The bytes to buffer before detecting the encoding. An XML declaration must come first in the file.
    private static let headBytesMax = 256

    /// Nil until `headBytesMax` bytes have arrived or the input ends.
    private var encoding: CharacterEncoding?
    private var held: [UInt8] = []

    /// Appends as much as can be decoded to `text`, and buffers the rest.
    mutating func feed(_ piece: Span<UInt8>, into text: inout [UInt8]) {
        unsafe piece.withUnsafeBufferPointer { unsafe held.append(contentsOf: $0) }
        if encoding == nil, held.count >= Self.headBytesMax { decide() }
        decode(isEnd: false, into: &text)
    }

    mutating func finish(into text: inout [UInt8]) {
        if encoding == nil { decide() }
        decode(isEnd: true, into: &text)
    }

    private mutating func decide() {
        if let mark = CharacterEncoding.byteOrderMark(of: held.span) {
            encoding = mark.encoding
            held.removeFirst(mark.length)
        } else if held.count >= 4, held[1] == 0, held[3] == 0 {
            encoding = .utf16LittleEndian
        } else if held.count >= 4, held[0] == 0, held[2] == 0 {
            encoding = .utf16BigEndian
        } else if held.span.hasPrefix(ignoringCase: "<?xml") {
            encoding = EncodingPrescan.encoding(of: held.span) ?? .utf8
        } else {
            encoding = .utf8
        }
    }

    private mutating func decode(isEnd: Bool, into text: inout [UInt8]) {
        guard let encoding, !held.isEmpty else { return }
        if encoding == .utf8 {
            text += held
            return held.removeAll(keepingCapacity: true)
        }
        let length = isEnd ? held.count : encoding.decodableCount(of: held)
        guard length > 0 else { return }
        text += TextDecoder.decode(held.span.extracting(0..<length), from: encoding)
        held.removeFirst(length)
    }
}

internal import Glibc

/// Detects the language of a text with Compact Language Detector 2, which is loaded on first use.
///
/// Isolation: any thread.
package struct LanguageDetector: Sendable {
    /// The library cannot be loaded.
    package struct Unavailable: Error, CustomStringConvertible {
        package let description: String
    }

    /// `CLD2::ExtDetectLanguageSummaryCheckUTF8`. The library has only a C++ interface, but these arguments
    /// are all plain C types.
    private typealias Detect =
        @convention(c) (
            _ text: UnsafePointer<UInt8>, _ length: Int32, _ isPlainText: Bool, _ hints: UnsafeRawPointer?,
            _ flags: Int32, _ languages: UnsafeMutablePointer<Int32>, _ percents: UnsafeMutablePointer<Int32>,
            _ scores: UnsafeMutablePointer<Double>, _ chunks: UnsafeMutableRawPointer?,
            _ textBytes: UnsafeMutablePointer<Int32>, _ isReliable: UnsafeMutablePointer<Bool>,
            _ validBytes: UnsafeMutablePointer<Int32>
        ) -> Int32
    /// `CLD2::LanguageCode`.
    private typealias Code = @convention(c) (Int32) -> UnsafePointer<CChar>

    private static let detectSymbol: String =
        "_ZN4CLD233ExtDetectLanguageSummaryCheckUTF8EPKcibPKNS_8CLDHintsEiPNS_8LanguageEPiPd"
        + "PSt6vectorINS_11ResultChunkESaISA_EES7_PbS7_"
    private static let codeSymbol: String = "_ZN4CLD212LanguageCodeENS_8LanguageE"
    private static let bytesMax: Int = 1 << 20
    /// The library's codes that ISO 639 has replaced.
    private static let currentCodes: [String: String] = ["iw": "he", "jw": "jv"]

    package static let shared: Result<LanguageDetector, Unavailable> = Result { () throws(Unavailable) in
        try LanguageDetector()
    }

    /// The addresses of the two functions.
    private let functions: (detect: UInt, code: UInt)

    private init() throws(Unavailable) {
        // This library has only the larger tables. Loaded first and globally, they replace the small ones.
        _ = unsafe dlopen("libcld2_full.so.0", RTLD_NOW | RTLD_GLOBAL)
        guard let library = unsafe dlopen("libcld2.so.0", RTLD_NOW | RTLD_LOCAL),
            let detect = unsafe dlsym(library, Self.detectSymbol),
            let code = unsafe dlsym(library, Self.codeSymbol)
        else {
            let reason = unsafe dlerror().map { unsafe String(cString: $0) } ?? "CLD2 cannot be loaded"
            throw Unavailable(description: "language detection needs the package libcld2-0 (\(reason))")
        }
        functions = (UInt(bitPattern: detect), UInt(bitPattern: code))
    }

    /// The language of most of the text in the first MiB, as a BCP 47 tag. Nil if the result is not reliable.
    ///
    /// - Parameter isHTML: Whether to skip tags, scripts and styles.
    package func language(of utf8: [UInt8], isHTML: Bool) -> String? {
        // A control character would make the library refuse the whole text.
        var text: [UInt8] = Array(utf8.prefix(Self.bytesMax))
        var bytes: MutableSpan<UInt8> = text.mutableSpan
        for index in bytes.indices {
            bytes[index] = bytes[index] < 0x20 || bytes[index] == 0x7F ? 0x20 : bytes[index]
        }
        let found = detect(text, isHTML: isHTML)
        return found.isRefused ? detect(Self.interchangeable(text), isHTML: isHTML).language : found.language
    }

    private func detect(_ text: [UInt8], isHTML: Bool) -> (language: String?, isRefused: Bool) {
        var languages = [Int32](repeating: 0, count: 3)
        var percents = [Int32](repeating: 0, count: 3)
        var scores = [Double](repeating: 0, count: 3)
        var textBytes: Int32 = 0
        var validBytes: Int32 = 0
        var isReliable: Bool = false
        let detect = unsafe unsafeBitCast(functions.detect, to: Detect.self)
        // The library may read a few bytes beyond the end.
        let language = unsafe detect(
            text + [0, 0, 0, 0], Int32(text.count), !isHTML, nil, 0, &languages, &percents, &scores, nil,
            &textBytes, &isReliable, &validBytes)
        guard isReliable, textBytes > 0 else { return (nil, validBytes < text.count) }
        let code = unsafe String(cString: unsafeBitCast(functions.code, to: Code.self)(language))
        // These stand for an unknown language, in any script or in a known one, and for Pig Latin.
        guard code != "un", !code.hasPrefix("xx"), !code.hasPrefix("zz") else { return (nil, false) }
        return (Self.currentCodes[code] ?? code, false)
    }

    /// Replaces what else the library refuses: invalid UTF-8, C1 controls and noncharacters.
    private static func interchangeable(_ utf8: [UInt8]) -> [UInt8] {
        var bytes = Array(String(decoding: utf8, as: UTF8.self).utf8)
        var index = 0
        while index < bytes.count {
            let lead = bytes[index]
            guard lead >= 0x80 else {
                index += 1
                continue
            }
            let end = index + (~lead).leadingZeroBitCount
            var scalar = UInt32(lead & 0x7F >> UInt8(end - index))
            for byte in bytes[(index + 1)..<end] { scalar = scalar << 6 | UInt32(byte & 0x3F) }
            if scalar < 0xA0 || 0xFDD0...0xFDEF ~= scalar || scalar & 0xFFFE == 0xFFFE {
                for position in index..<end { bytes[position] = 0x20 }
            }
            index = end
        }
        return bytes
    }
}

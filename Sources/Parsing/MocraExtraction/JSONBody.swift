/// A response body as JSON, including the wrappings that APIs put around it.
package enum JSONBody {
    /// Prefixes that keep other sites from loading a response as a script.
    private static let guards = [")]}',", ")]}'", "while(1);", "while (1);", "for(;;);", "for (;;);", "{}&&"]

    /// Reads JSON, JSON behind a guard prefix, JSONP or an assignment, and NDJSON as an array of its lines.
    ///
    /// - Parameter isLines: The body is declared as NDJSON, so even one line is an array.
    ///
    /// Errors: `ExtractionError.malformed`, with the position in the body.
    package static func document(
        _ text: Span<UInt8>, isLines: Bool, faults: ExtractionFaults
    ) throws(ExtractionError) -> JSONDocument {
        var failure: ExtractionError?
        do {
            if !isLines { return try JSONDocument(text, faults: faults) }
        } catch {
            failure = error
        }
        var bytes = unsafe text.withUnsafeBufferPointer { unsafe Array($0) }
        guard let failure else {
            do {
                return try lines(bytes, faults)
            } catch {
                guard let whole = try? JSONDocument(text, faults: faults) else { throw error }
                return whole
            }
        }
        let start = bytes.firstIndex { !ASCII.isWhitespace($0) } ?? bytes.endIndex
        if let prefix = guards.first(where: { bytes[start...].starts(with: $0.utf8) }) {
            for index in start..<start + prefix.utf8.count { bytes[index] = UInt8(ascii: " ") }
            return try JSONDocument(bytes.span, faults: faults)
        }
        guard start < bytes.endIndex, bytes[start] != UInt8(ascii: "<") else { throw failure }
        guard "{[\u{1E}".utf8.contains(bytes[start]) else {
            guard let padded = padded(bytes, faults) else { throw failure }
            return padded
        }
        let firstLine = Array(bytes[start...].drop { $0 == 0x1E }.prefix { $0 != 0x0A })
        guard (try? JSONDocument(firstLine.span, faults: faults)) != nil else { throw failure }
        return try lines(bytes, faults)
    }

    /// Parses NDJSON as an array with one element per line. Leading record separators (RFC 7464) are skipped.
    private static func lines(_ bytes: [UInt8], _ faults: ExtractionFaults) throws(ExtractionError)
        -> JSONDocument
    {
        var array = [UInt8(ascii: "[")]
        for (number, line) in zip(1..., bytes.split(separator: 0x0A, omittingEmptySubsequences: false)) {
            let value = line.drop { $0 == 0x1E }
            if value.allSatisfy(ASCII.isWhitespace) { continue }
            do {
                _ = try JSONDocument(value.span, faults: faults)
            } catch {
                guard case .malformed(_, let column, let reason) = error else { throw error }
                throw .malformed(line: number, column: column, reason: reason)
            }
            if array.count > 1 { array.append(UInt8(ascii: ",")) }
            array += value
        }
        array.append(UInt8(ascii: "]"))
        return try JSONDocument(array.span, faults: faults)
    }

    /// The literal that ends a script such as `callback({…});` or `var data = […]`, if it is the only one.
    private static func padded(_ bytes: [UInt8], _ faults: ExtractionFaults) -> JSONDocument? {
        let found = ScriptLiterals.first(2, in: bytes, faults: faults)
        guard let (document, end) = found.first else { return emptyPadded(bytes, faults) }
        let opening = bytes.prefix { !"{[".utf8.contains($0) }
        let isScript = opening.contains { "(=".utf8.contains($0) }
        let rest = bytes[end...].drop(while: isClosing)
        let endsScript = rest.isEmpty || rest.starts(with: "//".utf8) || rest.starts(with: "/*".utf8)
        return found.count == 1 && isScript && endsScript ? document : nil
    }

    /// Parses JSONP with an empty array or object, such as the `callback([])` after a list's last page.
    private static func emptyPadded(_ bytes: [UInt8], _ faults: ExtractionFaults) -> JSONDocument? {
        guard let opening = bytes.lastIndex(where: { "(=".utf8.contains($0) }) else { return nil }
        let value = bytes[(opening + 1)...].filter { !isClosing($0) }
        return value == Array("[]".utf8) || value == Array("{}".utf8)
            ? try? JSONDocument(value.span, faults: faults) : nil
    }

    private static func isClosing(_ byte: UInt8) -> Bool {
        ASCII.isWhitespace(byte) || ");".utf8.contains(byte)
    }
}

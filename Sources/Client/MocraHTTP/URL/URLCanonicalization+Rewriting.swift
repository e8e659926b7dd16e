// The canonicalisation rules that rebuild the URL: unreserved characters, query parameters and trailing
// slashes.

extension WebURL {
    /// Applies the rules that are also in `rewriting`. Returns `self` if nothing changes.
    func rewritten(_ rules: URLCanonicalization, _ tracking: URLTrackingParameters) -> WebURL {
        guard mayChange(by: rules) else { return self }
        let source = Array(href.utf8)
        var layout = layout
        var output: [UInt8] = []
        output.reserveCapacity(source.count)
        func append(_ from: Int, _ to: Int) {
            let part = source[from..<to]
            output += rules.contains(.unreserved) ? Self.unreservedDecoded(part) : Array(part)
        }
        append(0, Int(self.layout.usernameEnd))
        layout.usernameEnd = UInt32(output.count)
        append(Int(self.layout.usernameEnd), Int(self.layout.hostStart))
        // A host has no percent sign, so it only moves.
        let moved = self.layout.hostStart - UInt32(output.count)
        layout.hostStart -= moved
        layout.hostEnd -= moved
        layout.pathStart -= moved
        append(Int(self.layout.hostStart), Int(self.layout.pathEnd))
        if rules.contains(.trailingSlash) {
            while output.count > Int(layout.pathStart) + 1, output.last == UInt8(ascii: "/") {
                output.removeLast()
            }
        }
        layout.pathEnd = UInt32(output.count)
        append(Int(self.layout.pathEnd), Int(self.layout.queryEnd))
        if output.count > Int(layout.pathEnd), !rules.isDisjoint(with: [.trackingParameters, .queryOrder]) {
            let query = output[(Int(layout.pathEnd) + 1)...]
            let kept = Self.parameters(query, rules, tracking)
            output.removeSubrange((Int(layout.pathEnd) + (kept.isEmpty && !query.isEmpty ? 0 : 1))...)
            output += kept
        }
        layout.queryEnd = UInt32(output.count)
        append(Int(self.layout.queryEnd), source.count)
        if output == source { return self }
        return WebURL(href: String(decoding: output, as: UTF8.self), layout: layout)
    }

    /// Whether the URL has a part that one of the rules concerns. Most links have none.
    private func mayChange(by rules: URLCanonicalization) -> Bool {
        if layout.queryEnd > layout.pathEnd, !rules.isDisjoint(with: [.trackingParameters, .queryOrder]) {
            return true
        }
        return rules.contains(.unreserved) && href.utf8.contains(UInt8(ascii: "%"))
            || rules.contains(.trailingSlash) && layout.pathEnd > layout.pathStart + 1
                && path.utf8.last == UInt8(ascii: "/")
    }

    // MARK: - Needless encoding

    /// `bytes` with encoded unreserved characters decoded.
    ///
    /// Decoding must not supply hex digits to a stray `%` or `%4`. That would create a new escape, which
    /// changes the meaning and breaks idempotence.
    private static func unreservedDecoded(_ bytes: ArraySlice<UInt8>) -> [UInt8] {
        var output: [UInt8] = []
        output.reserveCapacity(bytes.count)
        var index = bytes.startIndex
        var stray: Int?
        while index < bytes.endIndex {
            let byte = bytes[index]
            guard byte == UInt8(ascii: "%") else {
                output.append(byte)
                index += 1
                continue
            }
            guard index + 2 < bytes.endIndex, let first = bytes[index + 1].hexDigitValue,
                let second = bytes[index + 2].hexDigitValue
            else {
                stray = output.count
                output.append(byte)
                index += 1
                continue
            }
            let decoded = first << 4 | second
            if isUnreserved(decoded), !completesTriplet(decoded, behind: output, stray) {
                output.append(decoded)
            } else {
                output += bytes[index..<(index + 3)]
            }
            index += 3
        }
        return output
    }

    /// Whether `byte` would be one of the two digits that the stray percent sign at `stray` lacks.
    private static func completesTriplet(_ byte: UInt8, behind output: [UInt8], _ stray: Int?) -> Bool {
        guard let stray, byte.hexDigitValue != nil else { return false }
        return output.count == stray + 1
            || (output.count == stray + 2 && output[stray + 1].hexDigitValue != nil)
    }

    /// RFC 3986 §2.3.
    private static func isUnreserved(_ byte: UInt8) -> Bool {
        byte.isASCIILetter || byte.isASCIIDigit || "-._~".utf8.contains(byte)
    }

    // MARK: - Query parameters

    private static func parameters(
        _ query: ArraySlice<UInt8>, _ rules: URLCanonicalization, _ tracking: URLTrackingParameters
    ) -> [UInt8] {
        var parts = query.split(separator: UInt8(ascii: "&"), omittingEmptySubsequences: false)
        if rules.contains(.trackingParameters) {
            parts.removeAll { tracking.contains(encodedName: name($0)) }
        }
        if rules.contains(.queryOrder) {
            parts.removeAll(where: \.isEmpty)
            let named = parts.enumerated().map {
                (name: name($0.element), place: $0.offset, part: $0.element)
            }
            parts = named.sorted { left, right in
                if left.name.elementsEqual(right.name) { return left.place < right.place }
                return left.name.lexicographicallyPrecedes(right.name)
            }.map(\.part)
        }
        return Array(parts.joined(separator: [UInt8(ascii: "&")]))
    }

    private static func name(_ parameter: ArraySlice<UInt8>) -> ArraySlice<UInt8> {
        parameter.prefix { $0 != UInt8(ascii: "=") }
    }
}

// The URL Standard's "domain to ASCII" (UTS #46). URLHostParser.swift calls it only for non-ASCII hosts.

/// Unicode IDNA Compatibility Processing.
///
/// Source: UTS #46 revision 33 and later, §4, with CheckHyphens=false, CheckBidi=true, CheckJoiners=true,
/// UseSTD3ASCIIRules=false, Transitional_Processing=false, VerifyDnsLength=false and
/// IgnoreInvalidPunycode=false (URL Standard §3.3).
enum IDNA {
    private static let dot = UInt32(UInt8(ascii: "."))
    private static let zeroWidthNonJoiner: UInt32 = 0x200C
    private static let zeroWidthJoiner: UInt32 = 0x200D
    private static let viramaClass: UInt8 = 9
    private static let prefix: [UInt32] = "xn--".unicodeScalars.map(\.value)

    /// Maps, normalises and validates `domain`, and encodes each non-ASCII label as `xn--` plus Punycode.
    ///
    /// The caller must check the result for forbidden ASCII characters.
    ///
    /// Complexity: O(n log n), but O(n²) within a non-ASCII label, whose length is bounded.
    static func toASCII(_ domain: some Sequence<Unicode.Scalar>) throws(IDNAFault) -> [UInt8] {
        let tables = IDNATables.shared
        let text = IDNANormalization.composed(mapped(domain, tables), tables)
        let labels = try decodedLabels(text, tables)
        try checkDirections(labels, tables)
        return try encoded(labels)
    }

    /// The mapping step. Disallowed code points are kept, because normalisation may still compose them into
    /// valid ones.
    private static func mapped(_ domain: some Sequence<Unicode.Scalar>, _ tables: IDNATables) -> [UInt32] {
        var result: [UInt32] = []
        result.reserveCapacity(domain.underestimatedCount)
        for scalar in domain {
            switch tables.properties(scalar.value).status {
            case .valid, .disallowed: result.append(scalar.value)
            case .ignored: break
            case .mapped: result.append(contentsOf: tables.mapping(scalar.value))
            }
        }
        return result
    }

    /// Calls `body` for each label of `text`, including empty ones.
    private static func forEachLabel(
        _ text: [UInt32], _ body: (ArraySlice<UInt32>) throws(IDNAFault) -> Void
    ) throws(IDNAFault) {
        var start = 0
        for index in 0...text.count where index == text.count || text[index] == dot {
            try body(text[start..<index])
            start = index + 1
        }
    }

    // MARK: - Labels

    /// Validates every label, and returns the text with its `xn--` labels decoded.
    private static func decodedLabels(
        _ text: [UInt32], _ tables: IDNATables
    ) throws(IDNAFault) -> [UInt32] {
        var result: [UInt32] = []
        result.reserveCapacity(text.count)
        var isFirst = true
        try forEachLabel(text) { (label) throws(IDNAFault) in
            if !isFirst { result.append(dot) }
            isFirst = false
            guard label.starts(with: prefix) else {
                try check(label, tables)
                result.append(contentsOf: label)
                return
            }
            let decoded = try decodedLabel(label, tables)
            try check(decoded[...], tables)
            result.append(contentsOf: decoded)
        }
        return result
    }

    /// Decodes an `xn--` label, rejecting one that is not in canonical form.
    private static func decodedLabel(
        _ label: ArraySlice<UInt32>, _ tables: IDNATables
    ) throws(IDNAFault) -> [UInt32] {
        guard label.count <= WebURL.labelScalarsMax else { throw .labelTooLong }
        // An encoder never prefixes text that is empty, all ASCII or already prefixed.
        guard label.allSatisfy({ $0 < 0x80 }),
            let decoded = Punycode.decoded(label.dropFirst(prefix.count)),
            decoded.contains(where: { $0 >= 0x80 }), !decoded.starts(with: prefix),
            IDNANormalization.composed(decoded, tables) == decoded
        else { throw .punycode }
        return decoded
    }

    /// Checks the validity criteria that do not depend on other labels.
    private static func check(_ label: ArraySlice<UInt32>, _ tables: IDNATables) throws(IDNAFault) {
        var hasJoiner = false
        for code in label {
            guard tables.properties(code).status == .valid else { throw .disallowed(code) }
            hasJoiner = hasJoiner || code == zeroWidthJoiner || code == zeroWidthNonJoiner
        }
        if let first = label.first, tables.properties(first).isMark { throw .leadingMark(first) }
        if hasJoiner { try checkJoiners(label, tables) }
    }

    /// Checks the context of each zero width joiner and non-joiner (RFC 5892, appendices A.1 and A.2). It
    /// takes linear time, because each scan over transparent code points stops at the next joiner.
    private static func checkJoiners(_ label: ArraySlice<UInt32>, _ tables: IDNATables) throws(IDNAFault) {
        for index in label.indices {
            let code = label[index]
            guard code == zeroWidthJoiner || code == zeroWidthNonJoiner else { continue }
            if index > label.startIndex,
                tables.properties(label[index - 1]).combiningClass == viramaClass
            {
                continue
            }
            guard code == zeroWidthNonJoiner else { throw .joiner }
            func joining(_ code: UInt32) -> UInt8 { tables.properties(code).joining }
            let before = label[..<index].last { joining($0) != IDNATables.Joining.transparent }
            let after = label[(index + 1)...].first { joining($0) != IDNATables.Joining.transparent }
            guard let before, let after,
                joining(before) == IDNATables.Joining.left || joining(before) == IDNATables.Joining.dual,
                joining(after) == IDNATables.Joining.right || joining(after) == IDNATables.Joining.dual
            else { throw .joiner }
        }
    }

    // MARK: - The Bidi rule

    /// Applies the Bidi rule (RFC 5893 §2) to every label, if any label has a right-to-left code point.
    private static func checkDirections(_ text: [UInt32], _ tables: IDNATables) throws(IDNAFault) {
        let rightToLeft: IDNATables.BidiClasses = [.right, .arabicLetter, .arabicNumber]
        guard text.contains(where: { !tables.properties($0).bidirectional.isDisjoint(with: rightToLeft) })
        else { return }
        try forEachLabel(text) { (label) throws(IDNAFault) in
            guard let first = label.first else { return }
            let start = tables.properties(first).bidirectional
            var all: IDNATables.BidiClasses = []
            var last = start
            for code in label {
                let bidirectional = tables.properties(code).bidirectional
                all.formUnion(bidirectional)
                if bidirectional != .nonspacingMark { last = bidirectional }
            }
            guard followsBidiRule(start, all, last) else { throw .direction }
        }
    }

    /// `start` and `last` are the classes of the first code point and of the last that is no mark.
    private static func followsBidiRule(
        _ start: IDNATables.BidiClasses, _ all: IDNATables.BidiClasses, _ last: IDNATables.BidiClasses
    ) -> Bool {
        let anywhere: IDNATables.BidiClasses = [.europeanNumber, .weakOrNeutral, .nonspacingMark]
        if start == .left {
            let ends: IDNATables.BidiClasses = [.left, .europeanNumber]
            return all.isSubset(of: anywhere.union(.left)) && ends.contains(last)
        }
        guard start == .right || start == .arabicLetter else { return false }
        let letters: IDNATables.BidiClasses = [.right, .arabicLetter]
        let numbers: IDNATables.BidiClasses = [.europeanNumber, .arabicNumber]
        return all.isSubset(of: anywhere.union(letters).union(numbers))
            && letters.union(numbers).contains(last) && !all.isSuperset(of: numbers)
    }

    // MARK: - Encoding

    private static func encoded(_ text: [UInt32]) throws(IDNAFault) -> [UInt8] {
        var result: [UInt8] = []
        result.reserveCapacity(text.count + 16)
        var isFirst = true
        try forEachLabel(text) { (label) throws(IDNAFault) in
            if !isFirst { result.append(UInt8(ascii: ".")) }
            isFirst = false
            if label.allSatisfy({ $0 < 0x80 }) {
                for code in label { result.append(UInt8(code)) }
                return
            }
            guard label.count <= WebURL.labelScalarsMax else { throw .labelTooLong }
            for code in prefix { result.append(UInt8(code)) }
            guard Punycode.encode(label, into: &result) else { throw .labelTooLong }
        }
        return result
    }
}

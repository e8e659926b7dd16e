/// An index of a JSON object's member names and value offsets, in document order.
///
/// Shape: two growing arrays, for the members and for their names.
///
/// Complexity: a lookup is O(1) if members are requested in document order, and O(n) otherwise.
struct JSONMembers {
    private struct Member {
        /// Where the name begins in `names`.
        var start: Int
        var count: Int
        /// A hash of the name, which may collide.
        var mix: UInt32
        var value: Int
    }

    /// Up to this many members, comparing names pairwise is faster than building a set.
    private static let comparedMax = 48

    private var members: [Member] = []
    /// All names, unescaped and concatenated.
    private var names: [UInt8] = []
    /// Where the next look-up begins.
    private var next = 0

    /// Records that the value of `name` starts at `value`. Returns false for a duplicate among the first
    /// `comparedMax` members; `duplicate()` finds later ones.
    ///
    /// Names are compared as bytes, because `String` treats canonically equivalent names as equal.
    mutating func append(_ name: Span<UInt8>, value: Int) -> Bool {
        if members.isEmpty {
            // Enough for a typical envelope or message.
            members.reserveCapacity(24)
            names.reserveCapacity(256)
        }
        let start = names.count
        var mix: UInt32 = 0
        for index in name.indices {
            names.append(name[index])
            mix = (mix ^ UInt32(name[index])) &* 0x0100_0193
        }
        let member = Member(start: start, count: name.count, mix: mix, value: value)
        if members.count < Self.comparedMax {
            for other in members
            where other.mix == mix && other.count == member.count
                && self.name(other).elementsEqual(self.name(member))
            {
                return false
            }
        }
        members.append(member)
        return true
    }

    /// Where the value of this name begins; nil without such a member.
    mutating func value(of name: String) -> Int? {
        guard let index = index(of: name) else { return nil }
        next = index + 1 == members.count ? 0 : index + 1
        return members[index].value
    }

    /// Whether there is a member of this name.
    func contains(_ name: String) -> Bool { index(of: name) != nil }

    private func index(of name: String) -> Int? {
        let count = name.utf8.count
        for step in members.indices {
            var index = next + step
            if index >= members.count { index -= members.count }
            let member = members[index]
            if member.count == count, self.name(member).elementsEqual(name.utf8) { return index }
        }
        return nil
    }

    /// The value offset of the first member that repeats a name, if `append` could have missed it.
    func duplicate() -> Int? {
        guard members.count > Self.comparedMax else { return nil }
        var seen = Set<ArraySlice<UInt8>>(minimumCapacity: members.count)
        return members.first { !seen.insert(name($0)).inserted }?.value
    }

    private func name(_ member: Member) -> ArraySlice<UInt8> {
        names[member.start..<(member.start + member.count)]
    }
}

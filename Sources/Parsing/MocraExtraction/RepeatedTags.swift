internal import CMocraHTML

/// Gives `html` and `body` the attributes of their repeated tags, unless they already have one of that name.
///
/// Source: HTML Standard, section 13.2.6.4.7.
enum RepeatedTags {
    /// A node's attributes are one range of the text, so the merged lists are written after the page's end.
    /// Returns that longer copy, which the tree then points into.
    static func merge(
        in tree: UnsafeMutablePointer<mocra_html_tree>, _ text: UnsafeMutableBufferPointer<UInt8>
    )
        -> UnsafeMutableBufferPointer<UInt8>
    {
        let late: [mocra_html_late_attributes] = unsafe withUnsafeBytes(of: tree.pointee.late) {
            unsafe Array(
                $0.bindMemory(to: mocra_html_late_attributes.self).prefix(Int(tree.pointee.late_count)))
        }
        var all: [UInt8] = unsafe Array(text)
        for node in Set(late.map(\.node)).sorted() {
            let own: mocra_html_range = unsafe tree.pointee.nodes[Int(node)].attributes
            let list: [UInt8] = merged([own] + late.filter { $0.node == node }.map(\.attributes), of: all)
            guard let end = UInt32(exactly: all.count + list.count) else { continue }
            unsafe tree.pointee.nodes[Int(node)].attributes = mocra_html_range(
                start: UInt32(all.count), end: end)
            all += list
        }
        let longer = UnsafeMutableBufferPointer<UInt8>.allocate(capacity: all.count)
        _ = unsafe longer.initialize(from: all)
        unsafe tree.pointee.data = UnsafePointer(longer.baseAddress)
        return unsafe longer
    }

    private static func merged(_ ranges: [mocra_html_range], of text: [UInt8]) -> [UInt8] {
        var (list, names): ([UInt8], Set<[UInt8]>) = ([], [])
        var attribute = mocra_html_attribute()
        for range in ranges {
            var position: UInt32 = range.start
            while unsafe mocra_html_attribute_next(text, &position, range.end, &attribute) {
                let name: ArraySlice<UInt8> = text[Int(attribute.name.start)..<Int(attribute.name.end)]
                guard names.insert(name.map(ASCII.lowercased)).inserted else { continue }
                list.append(UInt8(ascii: " "))
                list += name
                list += "=\"".utf8
                for byte in text[Int(attribute.value.start)..<Int(attribute.value.end)] {
                    if byte == UInt8(ascii: "\"") { list += "&quot;".utf8 } else { list.append(byte) }
                }
                list.append(UInt8(ascii: "\""))
            }
        }
        return list + [UInt8(ascii: ">")]
    }
}

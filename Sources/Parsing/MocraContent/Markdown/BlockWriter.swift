/// Writes blocks inside lists and quotes. A container's marker is written with its first block, so that empty
/// ones leave no trace.
struct BlockWriter: ~Copyable {
    var out: TextBuffer
    /// A rule is pending. It is written only between two blocks, and not between the items of a list.
    var hasRule = false

    private let bytesMax: Int
    /// Deeper lists and quotes are written at this depth.
    private var containers = [16 of Container](repeating: Container())
    private var depth = 0
    /// The markers of the active containers around the last block.
    private var lastMarkers = [17 of Container.Marker?](repeating: nil)
    private var wasParagraph = false
    /// What starts each further line of the current block.
    private var prefix = TextBuffer()

    init(out: consuming TextBuffer, bytesMax: Int) {
        self.out = out
        self.bytesMax = bytesMax
    }

    mutating func open(_ node: Node, in page: Page) {
        guard depth < containers.count else { return }
        containers[depth] = Container(node, in: page)
        depth += 1
    }

    /// Does nothing unless the node is the innermost container.
    mutating func close(_ node: Node) {
        if depth > 0, containers[depth - 1].node == node { depth -= 1 }
    }

    mutating func start(item: Node, in tree: PageTree) {
        if depth > 0 { containers[depth - 1].start(item: item, in: tree) }
    }

    /// Makes the current item a task. Returns false unless there is an item that has no block yet.
    mutating func markTask(isChecked: Bool) -> Bool {
        guard depth > 0, containers[depth - 1].marker != .quote, containers[depth - 1].isFresh else {
            return false
        }
        containers[depth - 1].isChecked = isChecked
        return true
    }

    /// Writes the separator and the markers before a block.
    mutating func startBlock(isParagraph: Bool) {
        prefix.removeAll()
        // The active containers that have a block already, and the first that has none.
        var level = 0
        var parent: Container.Marker?
        var first = 0
        while first < depth, !containers[first].isFresh {
            if containers[first].isActive {
                addToPrefix(first)
                parent = containers[first].marker
                level += 1
            }
            first += 1
        }
        // A renderer reads only a list's first number, so a new list starts where the count does not go up by
        // one.
        if first < depth, containers[first].marker.isOrdered,
            containers[first].number != containers[first].writtenNumber + 1
        {
            containers[first].hasWritten = false
        }
        if !out.isEmpty {
            separate(before: first < depth ? containers[first] : nil, level: level, parent: parent)
        }
        if first < depth { writeMarkers(from: first, level: level, isParagraph: isParagraph) }
        lastMarkers = .init(repeating: nil)
        level = 0
        for index in 0..<depth where containers[index].isActive {
            lastMarkers[level] = containers[index].marker
            level += 1
        }
        wasParagraph = isParagraph
        hasRule = false
    }

    /// Starts another line of the current block.
    mutating func startLine() {
        out.append(UInt8(ascii: "\n"))
        out.append(contentsOf: prefix)
    }

    /// Continues the current block with text that may have several lines.
    mutating func write(lines: borrowing TextBuffer) {
        var rest = lines.span
        while !prefix.isEmpty, let length = rest.firstIndex(of: "\n") {
            guard out.count <= bytesMax else { return }
            out.append(rest.prefix(length))
            rest = rest.dropFirst(length + 1)
            if rest.isEmpty || rest.first == "\n" { writeEmptyLine() } else { startLine() }
        }
        out.append(rest)
    }

    private mutating func separate(before item: Container?, level: Int, parent: Container.Marker?) {
        if hasRule, item?.hasWritten != true {
            writeEmptyLine()
            startLine()
            out.append("---")
            wasParagraph = false
            lastMarkers[level] = nil
        }
        // An item needs no blank line if it continues a list, or starts one below its parent's text.
        var isTight = false
        if let item, item.marker != .quote {
            let isBelowText = parent != nil && parent != .quote && wasParagraph && lastMarkers[level] == nil
            isTight = item.hasWritten || (isBelowText && (!item.marker.isOrdered || item.number == 1))
        }
        if !isTight { writeEmptyLine() }
        startLine()
    }

    private mutating func writeMarkers(from first: Int, level: Int, isParagraph: Bool) {
        // Two lists in a row would merge if they had the same marker.
        if !containers[first].hasWritten, containers[first].marker == lastMarkers[level] {
            containers[first].marker = containers[first].marker.alternative
        }
        var last = depth - 1
        while !containers[last].isActive { last -= 1 }
        for index in first...last where containers[index].isActive {
            writeMarker(of: index, hasText: isParagraph && index == last)
        }
        // GitHub sees a task only after the first marker of a line.
        if first == last, isParagraph, let isChecked = containers[first].isChecked {
            out.append(isChecked ? "[x] " : "[ ] ")
        }
    }

    /// `hasText` is true if a paragraph follows directly.
    private mutating func writeMarker(of index: Int, hasText: Bool) {
        let start = out.count
        if containers[index].marker.isOrdered {
            out.append(decimal: containers[index].number)
            containers[index].writtenNumber = containers[index].number
        }
        out.append(containers[index].marker.rawValue)
        out.append(" ")
        containers[index].indent = out.count - start
        containers[index].isFresh = false
        containers[index].hasWritten = true
        addToPrefix(index)
        guard containers[index].needsLabel else { return }
        for byte in containers[index].label.utf8 { out.append(byte) }
        containers[index].isChecked = nil
        if hasText { return out.append(" ") }
        writeEmptyLine()
        startLine()
    }

    private mutating func addToPrefix(_ index: Int) {
        if containers[index].marker == .quote { return prefix.append("> ") }
        prefix.append(" ", count: containers[index].indent)
    }

    private mutating func writeEmptyLine() {
        startLine()
        out.removeLast { $0 == " " }
    }
}

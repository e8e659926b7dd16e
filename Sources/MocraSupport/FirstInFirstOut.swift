/// A growable FIFO queue. Appending and popping are amortised O(1).
@usableFromInline package struct FirstInFirstOut<Element> {
    @usableFromInline var elements: [Element?] = []
    @usableFromInline var head = 0

    @inlinable package init() {}

    @inlinable package var count: Int { elements.count - head }
    @inlinable package var isEmpty: Bool { head == elements.count }
    @inlinable package var first: Element? { isEmpty ? nil : elements[head] }

    @inlinable package mutating func append(_ element: Element) {
        elements.append(element)
    }

    @inlinable package mutating func popFirst() -> Element? {
        guard head < elements.count else { return nil }
        let element = elements[head]
        elements[head] = nil
        head += 1
        if head == elements.count {
            elements.removeAll(keepingCapacity: head <= 4_096)
            head = 0
        } else if head >= 1_024, head * 2 >= elements.count {
            elements.removeFirst(head)
            head = 0
        }
        return element
    }

    /// Visits the elements, oldest first.
    @inlinable package func forEach(_ visit: (Element) -> Void) {
        for index in head..<elements.count {
            if let element = elements[index] { visit(element) }
        }
    }

    /// Removes the first element that satisfies `isMeant`. Complexity: O(n).
    @inlinable package mutating func remove(where isMeant: (Element) -> Bool) -> Element? {
        for index in head..<elements.count {
            guard let element = elements[index], isMeant(element) else { continue }
            elements.remove(at: index)
            return element
        }
        return nil
    }
}

extension FirstInFirstOut: Sendable where Element: Sendable {}

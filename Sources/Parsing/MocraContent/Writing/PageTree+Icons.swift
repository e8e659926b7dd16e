// Gives an icon the text that a screen reader would say for it.
internal import CMocraHTML

extension PageTree {
    /// Longer text is not treated as an icon's label.
    private static let labelBytesMax = 200
    /// The elements that may lie between an icon and its cell, item or link.
    private static let iconDepthMax = 6

    /// The text that an icon, a checkbox or a switch stands for; nil for other elements.
    package func iconLabel(of node: Node) -> String? {
        guard mayBeIcon(node) else { return nil }
        let isInCell = isInside(.td, node)
        let namesAction = self[node].tag == .button || isInside(.a, node) || isInside(.button, node)
        let label =
            isInCell || !namesAction ? label(of: node, isInCell: isInCell) : Bytes(sign(ofControl: node))
        return label.isEmpty ? nil : label.string
    }

    /// Empty if the element has none. In a cell or a list item, an icon also stands for a well-known sign.
    @_lifetime(copy self)
    func label(of node: Node, isInCell: Bool) -> Bytes {
        var label = Bytes(sign(ofControl: node))
        if !label.isEmpty || self[node].tag == .input { return label }
        if isInCell || !attribute(.ariaHidden, of: node).equals("true") {
            label = decodedAttribute(.ariaLabel, of: node).trimmed()
            if label.isEmpty, self[node].tag == .svg, isInCell || attribute(.role, of: node).equals("img") {
                label = title(ofDrawing: node).trimmed()
            }
        }
        if label.isEmpty, isInCell { label = decodedAttribute(.title, of: node).trimmed() }
        if label.isEmpty, isInCell || isInside(.li, node) { label = Bytes(sign(ofClassOf: node)) }
        return label.count <= Self.labelBytesMax ? label : Bytes()
    }

    func isCheckable(_ input: Node) -> Bool {
        attribute(.type, of: input).equals(anyOf: ["checkbox", "radio"])
    }

    /// A drawing, a control, or an element that is empty or declared to be a picture.
    private func mayBeIcon(_ node: Node) -> Bool {
        let element = self[node]
        if element.tag == .svg || element.tag == .input { return true }
        guard element.hasAttributes, element.tag != .a, element.tag != .img, element.tag != .iframe else {
            return false
        }
        if attribute(.role, of: node).equals("img") || hasAttribute(.ariaChecked, of: node) { return true }
        return element.firstChild == 0 || (element.hasOneChild && isBlank(element.firstChild))
    }

    private func isInside(_ tag: Tag, _ node: Node) -> Bool {
        var node = node
        for _ in 0..<Self.iconDepthMax where node != 0 {
            node = self[node].parent
            if self[node].tag == tag { return true }
        }
        return false
    }

    @_lifetime(copy self)
    private func title(ofDrawing svg: Node) -> Bytes {
        var child = self[svg].firstChild
        if self[child].isText { child = self[child].next }
        return self[child].tag == .title ? firstText(in: child) : Bytes()
    }

    /// Empty unless the element is a checkbox, a radio button or a switch.
    private func sign(ofControl node: Node) -> StaticString {
        if self[node].tag == .input {
            return !isCheckable(node) ? "" : hasAttribute("checked", of: node) ? "☑" : "☐"
        }
        switch attribute(.ariaChecked, of: node) {
        case "true": return "☑"
        case "false": return "☐"
        default: return ""
        }
    }

    /// Icon fonts name their signs as in "fa-check" or "bi-x-circle".
    private func sign(ofClassOf node: Node) -> StaticString {
        var classes = attribute(.classes, of: node)
        while case let word = classes.takeWord(), !word.isEmpty {
            let font = word.prefixLength(among: [
                "fa-", "bi-", "icon-", "glyphicon-", "octicon-", "lucide-", "mdi-",
            ])
            guard let font else { continue }
            switch word.dropFirst(font).prefix(while: { $0 != "-" }) {
            case "check", "checkmark", "tick", "ok": return "✓"
            case "times", "xmark", "x", "cross": return "✗"
            default: continue
            }
        }
        return ""
    }
}

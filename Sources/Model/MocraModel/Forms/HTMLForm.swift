import MocraFastPath

/// An HTML form and its controls.
struct HTMLForm {
    typealias Field = (key: String, value: String)

    let node: HTMLNode
    private let selector: String
    /// The form's enabled controls, in document order.
    private let controls: [HTMLNode]

    init(_ document: HTMLDocument, _ selector: String) throws(ExtractionError) {
        let found = document.css(selector)
        if let fault = found.fault { throw fault }
        guard let first = found.nodes.first,
            let form = first.name == "form" ? first : document.css("form").first(where: first.isWithin)
        else { throw .missing(selector: selector) }
        self.init(form, selector, FormOwners(document))
    }

    /// The form that a button or a postback link submits. Nil if there is none.
    init?(submittedBy control: HTMLNode, _ selector: String) {
        let owners = FormOwners(control.document)
        var owner = owners.owner(of: control)
        if owner == nil, Postback(control) != nil {
            let state = control.document.css("input[name=__VIEWSTATE], input[name=__EVENTTARGET]")
            owner = state.nodes.first.flatMap(owners.owner)
        }
        guard let owner else { return nil }
        self.init(owner, selector, owners)
    }

    private init(_ form: HTMLNode, _ selector: String, _ owners: FormOwners) {
        node = form
        self.selector = selector
        let disabled = Self.disabled(form.document)
        controls = form.document.css("input, select, textarea, button").filter { control in
            control["disabled"] == nil && !disabled.contains(control) && owners.owner(of: control) == form
        }
    }

    /// The first usable label of `accept-charset`, or else the page's encoding.
    var encoding: URLQueryEncoding {
        let labels = (node["accept-charset"] ?? "").split { $0.isWhitespace || $0 == "," }
        return labels.lazy.compactMap { URLQueryEncoding(label: String($0)) }.first
            ?? node.document.queryEncoding
    }

    /// The names of its inputs of one type.
    func names(ofType type: String) -> Set<String> {
        Set(controls.filter { Self.type($0) == type }.compactMap { $0["name"] })
    }

    /// Whether clicking the element submits the form.
    func isSubmitted(by control: HTMLNode) -> Bool {
        Postback(control) != nil || Self.isButton(control) && controls.contains(control)
    }

    /// Controls that an ancestor disables.
    private static func disabled(_ document: HTMLDocument) -> Set<HTMLNode> {
        func controls(in outer: String) -> HTMLSelection {
            document.css(
                ["input", "select", "textarea", "button"].map { "\(outer) \($0)" }.joined(separator: ", "))
        }
        return Set(controls(in: "fieldset[disabled]")).subtracting(
            controls(in: "fieldset[disabled] > legend")
        )
        .union(controls(in: "datalist"))
    }

    /// The button or postback link that is clicked; nil where the form has no button.
    func button(_ selector: String?) throws(ExtractionError) -> HTMLNode? {
        let buttons = controls.filter(Self.isButton)
        guard let selector else { return buttons.first }
        let chosen = node.document.css(selector)
        if let fault = chosen.fault { throw fault }
        let own = Set(buttons)
        guard let button = chosen.first(where: { own.contains($0) || Postback($0) != nil }) else {
            throw .missing(selector: selector)
        }
        return button
    }

    /// The fields that are submitted when `pressed` is clicked.
    func entries(_ pressed: HTMLNode?) throws(ExtractionError) -> [Field] {
        var entries: [Field] = []
        var bytesLeft = node.document.textBytesMax
        let checked = controls.filter { Self.type($0) == "radio" && $0["checked"] != nil }
        let chosenRadios = Dictionary(checked.map { ($0["name"] ?? "", $0) }) { _, last in last }
        for control in controls {
            let name = control["name"] ?? ""
            let type = Self.type(control)
            if type == "image", control == pressed {
                let prefix = name.isEmpty ? "" : "\(name)."
                entries += [("\(prefix)x", "0"), ("\(prefix)y", "0")]
            }
            guard !name.isEmpty else { continue }
            switch (control.name, type) {
            case ("select", _):
                for option in Self.options(of: control) {
                    let (text, cost) = option["value"].map { ($0, 0) } ?? option.readText()
                    bytesLeft -= cost
                    guard bytesLeft >= 0 else { throw .tooCostly(selector: selector) }
                    entries.append((name, text))
                }
            case ("textarea", _): entries.append((name, control.writtenText))
            case ("button", _), (_, "submit"):
                let label = control.name == "input" ? "Submit" : ""
                if control == pressed { entries.append((name, control["value"] ?? label)) }
            case (_, "radio") where chosenRadios[name] != control: break
            case (_, "checkbox"), (_, "radio"):
                if control["checked"] != nil { entries.append((name, control["value"] ?? "on")) }
            case (_, "image"), (_, "reset"), (_, "button"): break
            case (_, "hidden") where name.lowercased() == "_charset_": entries.append((name, encoding.name))
            default: entries.append((name, Self.value(of: control, type: type)))
            }
        }
        return entries
    }

    /// Overrides entries by name. Replacements take the position of the name's first entry, and new names are
    /// appended.
    static func fields(_ entries: [Field], _ values: [(key: String, value: String?)]) -> [Field] {
        let given = Dictionary(grouping: values, by: \.key).mapValues { $0.compactMap(\.value) }
        var placed: Set<String> = []
        var fields: [Field] = []
        for entry in entries + values.map({ ($0.key, "") }) {
            guard let given = given[entry.key] else {
                fields.append(entry)
                continue
            }
            if placed.insert(entry.key).inserted { fields += given.map { (entry.key, $0) } }
        }
        return fields.map { (lines($0.key), lines($0.value)) }
    }

    /// An input's value as a browser sanitizes it. Source: HTML Standard, section 4.10.5.1.
    private static func value(of input: HTMLNode, type: String) -> String {
        let value = input["value"] ?? ""
        switch type {
        case "hidden": return value
        case "file": return ""
        case "color": return value.count == 7 && value.hasPrefix("#") ? value.lowercased() : "#000000"
        case "range" where Double(value) == nil:
            let (low, high) = (
                input["min"].flatMap(Double.init) ?? 0, input["max"].flatMap(Double.init) ?? 100
            )
            return Int(exactly: (low + max(0, high - low) / 2).rounded()).map { "\($0)" } ?? ""
        default:
            let line = value.filter { $0 != "\n" && $0 != "\r" && $0 != "\r\n" }
            return type == "email" || type == "url" ? String(line[...].trimmed) : line
        }
    }

    private static func type(_ control: HTMLNode) -> String {
        (control["type"] ?? (control.name == "button" ? "submit" : "text")).lowercased()
    }

    static func isButton(_ control: HTMLNode) -> Bool {
        let type = type(control)
        return switch control.name {
        case "button": type != "reset" && type != "button"
        case "input": type == "submit" || type == "image"
        default: false
        }
    }

    /// The selected, enabled options. A drop-down without a selection uses its first enabled option.
    private static func options(of select: HTMLNode) -> [HTMLNode] {
        let options = select.css("option")
        let grouped = Set(select.css("optgroup[disabled] option"))
        func isOpen(_ option: HTMLNode) -> Bool { option["disabled"] == nil && !grouped.contains(option) }
        let chosen = options.filter { $0["selected"] != nil }
        if select["multiple"] != nil { return chosen.filter(isOpen) }
        if let last = chosen.last { return isOpen(last) ? [last] : [] }
        let showsOne = (select["size"].flatMap(Int.init) ?? 1) <= 1
        return showsOne ? options.first(where: isOpen).map { [$0] } ?? [] : []
    }

    /// Normalizes line breaks to CR LF.
    private static func lines(_ text: String) -> String {
        func isBreak(_ character: Character) -> Bool {
            character == "\n" || character == "\r\n" || character == "\r"
        }
        guard text.contains(where: isBreak) else { return text }
        return text.split(omittingEmptySubsequences: false, whereSeparator: isBreak).joined(separator: "\r\n")
    }
}

/// Finds a control's form: its ancestor, the one that it names, or the one whose tag was open when it was
/// parsed. The last rule is needed because table parsing moves controls out of their form.
///
/// Source: HTML Standard, sections 4.10.17.3 and 13.2.6.1 (the form element pointer).
private struct FormOwners {
    private let forms: [HTMLNode]
    private let named: [String: HTMLNode]
    private let within: [HTMLNode: HTMLNode]
    /// The source offsets of `</form>` tags.
    private let ends: [Int]

    init(_ document: HTMLDocument) {
        forms = document.css("form").sorted { $0.offset < $1.offset }
        named = Dictionary(forms.compactMap { form in form["id"].map { ($0, form) } }) { first, _ in first }
        var within: [HTMLNode: HTMLNode] = [:]
        for form in forms {
            for control in form.css("input, select, textarea, button") { within[control] = form }
        }
        self.within = within
        ends = Self.ends(document.source)
    }

    func owner(of control: HTMLNode) -> HTMLNode? {
        if let name = control["form"] { return named[name] }
        if let form = within[control] { return form }
        let place = control.offset
        let next = forms.partitioningIndex { $0.offset > place }
        guard next > 0 else { return nil }
        let from = forms[next - 1].offset
        let end = ends.partitioningIndex { $0 > from }
        return end < ends.count && ends[end] < place ? nil : forms[next - 1]
    }

    private static func ends(_ bytes: [UInt8]) -> [Int] {
        let tag = Array("/form".utf8)
        var ends: [Int] = []
        var place = 0
        while let next = bytes[place...].firstIndex(of: UInt8(ascii: "<")) {
            place = next + 1
            let name = bytes[place...].prefix(tag.count)
            if name.count == tag.count, zip(name, tag).allSatisfy({ $0 | 0x20 == $1 | 0x20 }) {
                ends.append(next)
            }
        }
        return ends
    }
}

extension Array {
    /// The index of the first element that satisfies `isBehind`, or `count`. Such elements must come last.
    fileprivate func partitioningIndex(where isBehind: (Element) -> Bool) -> Int {
        var (low, high) = (0, count)
        while low < high {
            let middle = (low + high) / 2
            if isBehind(self[middle]) { high = middle } else { low = middle + 1 }
        }
        return low
    }
}

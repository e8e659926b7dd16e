// The tokenizer's output as Swift values, in the form that the html5lib suite uses.
import CMocraHTML
import TestSupport

/// A token with everything in it decoded.
enum Token: Equatable, CustomStringConvertible {
    case text(String)
    case start(String, [String: String], closesItself: Bool)
    case end(String)
    case comment(String)
    case doctype(name: String?, publicID: String?, systemID: String?, forcesQuirks: Bool)

    var description: String {
        switch self {
        case .text(let text): "text \(text.debugDescription)"
        case .start(let name, let attributes, let closesItself):
            "<\(name.debugDescription) \(attributes.sorted { $0.key < $1.key })\(closesItself ? "/" : "")>"
        case .end(let name): "</\(name.debugDescription)>"
        case .comment(let data): "comment \(data.debugDescription)"
        case .doctype(let name, let publicID, let systemID, let forcesQuirks):
            "doctype \(name ?? "–") \(publicID ?? "–") \(systemID ?? "–")\(forcesQuirks ? " quirks" : "")"
        }
    }
}

/// All tokens of one input.
@safe struct Tokenized {
    private(set) var tokens: [Token] = []
    private let data: UnsafePointer<UInt8>

    /// Tokenizes `count` bytes of `data` from the given state. `lastName` is the preceding start tag.
    init(
        _ data: UnsafePointer<UInt8>, _ count: Int, from state: mocra_html_state = MOCRA_HTML_IN_DATA,
        lastName: String = ""
    ) {
        unsafe self.data = unsafe data
        let name = Array(lastName.utf8)
        unsafe name.withUnsafeBufferPointer { name in
            var tokenizer = unsafe mocra_html_tokenizer()
            unsafe mocra_html_tokenizer_init(&tokenizer, data, count)
            unsafe tokenizer.state = state
            unsafe tokenizer.last_name = name.baseAddress
            unsafe tokenizer.last_name_length = UInt32(name.count)
            var token = mocra_html_token()
            while true {
                unsafe mocra_html_tokenizer_next(&tokenizer, &token)
                if token.kind == MOCRA_HTML_END { break }
                take(token)
            }
        }
    }

    private mutating func take(_ token: mocra_html_token) {
        switch token.kind {
        case MOCRA_HTML_TEXT:
            let text = decoded(token.content, token.form)
            if case .text(let before) = tokens.last {
                tokens[tokens.count - 1] = .text(before + text)
            } else {
                tokens.append(.text(text))
            }
        case MOCRA_HTML_START_TAG:
            tokens.append(
                .start(
                    decoded(token.content, MOCRA_HTML_FORM_NAME), attributes(token),
                    closesItself: token.closes_itself))
        case MOCRA_HTML_END_TAG: tokens.append(.end(decoded(token.content, MOCRA_HTML_FORM_NAME)))
        case MOCRA_HTML_COMMENT: tokens.append(.comment(decoded(token.content, MOCRA_HTML_FORM_RAW)))
        default:
            let name = decoded(token.content, MOCRA_HTML_FORM_NAME)
            tokens.append(
                .doctype(
                    name: name.isEmpty ? nil : name,
                    publicID: token.has_public_id ? decoded(token.public_id, MOCRA_HTML_FORM_RAW) : nil,
                    systemID: token.has_system_id ? decoded(token.system_id, MOCRA_HTML_FORM_RAW) : nil,
                    forcesQuirks: token.forces_quirks))
        }
    }

    private func attributes(_ token: mocra_html_token) -> [String: String] {
        var found: [String: String] = [:]
        var attribute = mocra_html_attribute()
        var at = token.attributes.start
        while unsafe mocra_html_attribute_next(data, &at, token.attributes.end, &attribute) {
            let name = decoded(attribute.name, MOCRA_HTML_FORM_NAME)
            if found[name] == nil { found[name] = decoded(attribute.value, MOCRA_HTML_FORM_ATTRIBUTE) }
        }
        return found
    }

    private func decoded(_ range: mocra_html_range, _ form: mocra_html_form) -> String {
        let start = unsafe data + Int(range.start)
        return unsafe HTMLText.decoded(start, Int(range.end - range.start), form)
    }
}

enum HTMLText {
    /// Decodes the bytes, and checks that the decoder writes nothing past its buffer.
    static func decoded(_ start: UnsafePointer<UInt8>, _ length: Int, _ form: mocra_html_form) -> String {
        let room = length * Int(MOCRA_HTML_TEXT_GROWTH_MAX)
        var out = [UInt8](repeating: 0xff, count: room + 8)
        let count = unsafe mocra_html_text_decode(start, length, form, &out)
        precondition(count <= room && out[room...].allSatisfy { $0 == 0xff }, "it wrote too far")
        let text = Array(out[..<count])
        let isPlain = unsafe mocra_html_text_is_plain(start, length, form)
        unsafe precondition(!isPlain || text == Array(UnsafeBufferPointer(start: start, count: length)))
        return String(decoding: text, as: UTF8.self)
    }
}

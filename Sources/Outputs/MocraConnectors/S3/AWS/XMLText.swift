import MocraConfiguration
import MocraFastPath

/// Finds elements in the XML that AWS services return.
struct XMLText {
    /// Nil for a body that is not XML, or is cut off.
    private let document: HTMLDocument?

    init(_ bytes: [UInt8]) {
        let faults = ExtractionFaults()
        // The document has no links to resolve, so any URL will do.
        let parsed = (try? WebURL("https://aws.invalid/")).map {
            unsafe HTMLDocument(
                bytes.span.bytes, url: $0, contentType: .parse("application/xml; charset=utf-8"),
                faults: faults)
        }
        document = parsed?.isXML == true && faults.warnings.isEmpty ? parsed : nil
    }

    /// The text of the first element with this name.
    func text(_ name: String) -> String? { texts(name).first }

    /// The texts of all elements with this name.
    func texts(_ name: String) -> [String] { document?.css(name).map(\.writtenText) ?? [] }

    static func escaped(_ text: String) -> String {
        text.replacing("&", with: "&amp;").replacing("<", with: "&lt;").replacing(">", with: "&gt;")
    }
}

import MocraFastPath

/// One HTTP message signature, as members of the fields `Signature-Input` and `Signature`.
///
/// Source: RFC 9421 §3.1, with the profile of draft-meunier-webbotauth-httpsig-protocol-02.
struct MessageSignature: Sendable, Equatable {
    /// A covered component: its serialized identifier, and its value.
    typealias Component = (identifier: String, value: String)

    let input: String
    let signature: String

    /// The signature of a request.
    ///
    /// - Parameter seconds: When it was created and when it expires, since 1970.
    init(
        label: String, covering components: [Component], seconds: ClosedRange<Int64>, nonce: [UInt8],
        key: SigningKey
    ) {
        let parameters =
            #";created=\#(seconds.lowerBound);keyid="\#(key.id)";alg="ed25519""#
            + #";expires=\#(seconds.upperBound);nonce="\#(Base64.encode(nonce))";tag="web-bot-auth""#
        self.init(label: label, components, parameters: parameters, key)
    }

    /// The signature of a key directory, which proves that its authority has the key.
    ///
    /// - Parameter digest: The value of the response's `Content-Digest`.
    init(label: String, authority: String, digest: String, seconds: ClosedRange<Int64>, key: SigningKey) {
        let parameters =
            #";created=\#(seconds.lowerBound);expires=\#(seconds.upperBound);keyid="\#(key.id)""#
            + #";tag="http-message-signatures-directory""#
        let components = [(#""@authority";req"#, authority), (#""content-digest""#, digest)]
        self.init(label: label, components, parameters: parameters, key)
    }

    private init(label: String, _ components: [Component], parameters: String, _ key: SigningKey) {
        let inner = "(" + components.map(\.identifier).joined(separator: " ") + ")" + parameters
        let base =
            components.map { "\($0.identifier): \($0.value)\n" }.joined() + #""@signature-params": "# + inner
        input = "\(label)=\(inner)"
        signature = "\(label)=:\(Base64.encode(key.sign(base))):"
    }

    static func component(authority: String) -> Component { (#""@authority""#, authority) }

    /// The component for a `Signature-Agent` field, and that field's value.
    ///
    /// - Parameter member: Its key in the dictionary form. Nil for the string form.
    static func component(agent: String, member: String?) -> (Component, field: String) {
        let text = "\"\(agent)\""
        guard let member else { return ((#""signature-agent""#, text), text) }
        return ((#""signature-agent";key="\#(member)""#, text), "\(member)=\(text)")
    }
}

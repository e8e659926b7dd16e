/// Validates the server's response to the opening handshake.
///
/// Source: RFC 6455 §4.1.
struct WebSocketHandshake {
    let key: String
    /// The request's fields.
    let asked: [HeaderField]

    func isAccepted(by answer: [HeaderField]) -> Bool {
        let proof = Array((key + "258EAFA5-E914-47DA-95CA-C5AB0DC85B11").utf8)
        let accept = Base64.encode(SHA1Digest(of: proof.span).bytes)
        return Self.values("sec-websocket-accept", answer) == [accept]
            && Self.values("upgrade", answer).map { $0.lowercased() } == ["websocket"]
            && Self.values("connection", answer).contains { $0.lowercased() == "upgrade" }
            // No extension was offered, and any subprotocol must be one that was requested.
            && Self.values("sec-websocket-extensions", answer).isEmpty
            && Set(Self.values("sec-websocket-protocol", answer))
                .isSubset(of: Self.values("sec-websocket-protocol", asked))
    }

    private static func values(_ name: String, _ fields: [HeaderField]) -> [String] {
        fields.filter { $0.name.lowercased() == name }.flatMap { $0.value.split(separator: ",") }
            .map { $0.drop { $0 == " " || $0 == "\t" } }
            .map { value in String(value.reversed().drop { $0 == " " || $0 == "\t" }.reversed()) }
    }
}

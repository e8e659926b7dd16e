/// What a page has that no earlier page had.
struct Novelty: Sendable {
    /// What the page says about its group, if it is a sample.
    enum Find: Sendable {
        case nothing
        /// It may be a document, or a message such as "Nothing was found".
        case little
        case document
    }

    static let none: Novelty = Novelty(isMostlyKnown: true, find: .nothing)
    static let all: Novelty = Novelty(isMostlyKnown: false, find: .document)

    /// Whether under 30% of its text is new.
    var isMostlyKnown: Bool
    var find: Find
}

extension Novelty {
    init(of text: DocumentText, after sources: [DocumentText]) {
        let count: Int = TextCover(of: text, by: sources).newByteCount
        isMostlyKnown = count == 0 || 10 * count < 3 * text.byteCount
        let title: PageTitle? = text.details?.title
        let hasOwnTitle: Bool =
            text.details?.isPlain == false && !sources.contains { $0.details?.title.start == title?.start }
        // Each filter of a list may have its own heading, but one line can make a product.
        let isFind: Bool = !isMostlyKnown || !text.isMostlyLinks && (count > 0 || hasOwnTitle)
        find = count >= DocumentText.bytesMin ? .document : isFind ? .little : .nothing
    }
}

extension Note<Novelty> {
    /// Set under `frontier.documents`, for a page whose text was compared.
    static let novelty: Note = Note()
}

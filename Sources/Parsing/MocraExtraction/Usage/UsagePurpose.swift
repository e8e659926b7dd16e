/// What a crawl's content will be used for. Publishers can reserve their content against each purpose.
public struct UsagePurpose: Sendable, Hashable, RawRepresentable, CaseIterable {
    /// Training or fine-tuning a model.
    public static let aiTrain = UsagePurpose("ai-train", label: "train-ai", isMining: true)
    /// Giving content to a model as input, as in retrieval-augmented generation.
    public static let aiInput = UsagePurpose("ai-input", label: "ai-use", isMining: true)
    /// Building a search index that links to the content.
    public static let search = UsagePurpose("search", label: "search", isMining: false)
    public static let allCases: [UsagePurpose] = [.aiTrain, .aiInput, .search]

    /// Its name in flags and files, which is also its label in `Content-Signal`.
    public let rawValue: String
    /// Its label in `Content-Usage`.
    let contentUsageLabel: String
    /// Whether it is text and data mining, which TDMRep reserves.
    package let isMining: Bool

    /// Nil for an unknown name.
    public init?(rawValue: String) {
        guard let known = Self.allCases.first(where: { $0.rawValue == rawValue }) else { return nil }
        self = known
    }

    private init(_ name: String, label: String, isMining: Bool) {
        rawValue = name
        contentUsageLabel = label
        self.isMining = isMining
    }
}

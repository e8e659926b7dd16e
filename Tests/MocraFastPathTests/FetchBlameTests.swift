import MocraFastPath
import Testing

@Suite("Blame for failed fetches")
struct FetchBlameTests {
    @Test(
        "each kind of fetch error is blamed on the target, the network path or mocra",
        arguments: FetchErrorKind.allCases)
    func kinds(kind: FetchErrorKind) {
        let expected: Blame =
            switch kind {
            case .dns, .proxy: .path
            case .cancelled, .config, .internal, .blocked: .us
            default: .target
            }
        #expect(kind.blame == expected)
        let error = FetchError(kind: kind, code: "X", message: "x", isRetryable: true)
        #expect(error.blame == expected)
    }
}

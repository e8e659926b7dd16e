extension FetchErrorKind {
    /// Who caused failures of this kind.
    public var blame: Blame {
        switch self {
        case .connect, .reset, .timeoutConnect, .timeoutFirstByte, .timeoutIdle, .timeoutTotal, .slow, .tls,
            .protocol, .decode, .tooLarge, .bomb:
            .target
        case .dns, .proxy: .path
        case .blocked, .cancelled, .config, .internal: .us
        }
    }
}

extension FetchError {
    /// Who caused it.
    public var blame: Blame { kind.blame }
}

// Direct reading and writing track no coding path. Each container adds its key as an error passes through.

/// Puts `path` before an error's coding path. Errors of other types than Codable's and ours pass unchanged.
@usableFromInline @inline(never)
func located(_ error: any Error, _ type: Any.Type, under path: [any CodingKey]) -> any Error {
    func moved(_ old: DecodingError.Context) -> DecodingError.Context {
        .init(
            codingPath: path + old.codingPath, debugDescription: old.debugDescription,
            underlyingError: old.underlyingError)
    }
    switch error {
    case let error as MessagePackError: return DecodingError(error, decoding: type, at: path)
    case DecodingError.typeMismatch(let type, let old): return DecodingError.typeMismatch(type, moved(old))
    case DecodingError.valueNotFound(let type, let old): return DecodingError.valueNotFound(type, moved(old))
    case DecodingError.keyNotFound(let key, let old): return DecodingError.keyNotFound(key, moved(old))
    case DecodingError.dataCorrupted(let old): return DecodingError.dataCorrupted(moved(old))
    case EncodingError.invalidValue(let value, let old):
        let context = EncodingError.Context(
            codingPath: path + old.codingPath, debugDescription: old.debugDescription,
            underlyingError: old.underlyingError)
        return EncodingError.invalidValue(value, context)
    default: return error
    }
}

@usableFromInline @inline(never)
func located(_ error: any Error, _ type: Any.Type, under name: StaticString) -> any Error {
    located(error, type, under: [NameKey(stringValue: name.description)])
}

@usableFromInline
func corrupted(_ reason: String, at offset: Int, path: [any CodingKey] = []) -> DecodingError {
    .dataCorrupted(.init(codingPath: path, debugDescription: "MessagePack, byte \(offset): \(reason)"))
}

/// The error names the type and not the value, because describing a `Date` that is not finite traps.
func unencodable(_ type: Any.Type, _ reason: String) -> EncodingError {
    .invalidValue(type, .init(codingPath: [], debugDescription: reason))
}

extension DecodingError {
    init(_ error: MessagePackError, decoding type: Any.Type, at path: [any CodingKey]) {
        let context = Context(codingPath: path, debugDescription: error.description, underlyingError: error)
        switch error.kind {
        case .mismatch(_, .nil): self = .valueNotFound(type, context)
        case .mismatch: self = .typeMismatch(type, context)
        default: self = .dataCorrupted(context)
        }
    }
}

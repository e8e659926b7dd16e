internal import ArgumentParser

extension KeyedDecodingContainer {
    /// Decodes a group without offering its value to subcommands. The parser asks whether each offered group
    /// is a command, and for each new type, Swift's runtime reads all the program's conformance records.
    ///
    /// The synthesized decoders of this module choose it over the general method.
    func decode<Options>(_ type: OptionGroup<Options>.Type, forKey key: Key) throws -> OptionGroup<Options> {
        var options: Options = try decode(Options.self, forKey: key)
        // Only the parser's own decoder can report a validation error as such.
        guard (try? options.validate()) != nil else { return try decodeGenerally(type, forKey: key) }
        var group = OptionGroup<Options>(title: "")
        group.wrappedValue = options
        return group
    }

    private func decodeGenerally<Value: Decodable>(_ type: Value.Type, forKey key: Key) throws -> Value {
        try decode(type, forKey: key)
    }
}

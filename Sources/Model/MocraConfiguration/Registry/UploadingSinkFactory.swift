/// The factory of an `UploadingSink`, whose type does not tell its file format.
package protocol UploadingSinkFactory: SinkFactory {
    /// The name of the type that writes the same format to a file, such as `csv`.
    var format: String { get }
    /// The URL in its normal form, without options. Sinks with the same one would write the same objects.
    var target: String { get }
}

extension ConfiguredSink {
    package var uploads: Bool { factory is any UploadingSinkFactory }
    /// Whether its parts must all have the same columns, also after a move to a cluster.
    package var takesRowIDs: Bool { uploads && format == "parquet" }
    package var uploadTarget: String? { (factory as? any UploadingSinkFactory)?.target }

    /// The format of a sink that uploads files, and the type of any other.
    package var format: String { (factory as? any UploadingSinkFactory)?.format ?? type }
}

extension ComponentSettings {
    /// Returns the size of a part, given as a number of bytes or with a unit.
    package mutating func partSize(_ key: String, in range: ClosedRange<Int>, accepted: String) -> Int? {
        table.bytes(key, range, accepted)
    }
}

extension [ConfiguredSink] {
    /// An `uploadTarget` that two of the sinks have.
    package var repeatedUploadTarget: String? {
        var seen: Set<String> = []
        return compactMap(\.uploadTarget).first { !seen.insert($0).inserted }
    }
}

// Swift writes a duration as the two halves of its attoseconds, and Rust as seconds and nanoseconds.

extension Duration: MessagePackCodable {
    private struct Serde: Codable {
        let secs: UInt64
        let nanos: UInt32
    }

    private static var billion: Int128 { 1_000_000_000 }

    /// Reads Swift's form, or Rust's in the serde mode.
    public init(messagePack reader: inout MessagePackReader) throws {
        let mode = reader.settings.mode
        if mode.isSerde {
            let parts = try reader.decode(Serde.self)
            self.init(attoseconds: (Int128(parts.secs) * Self.billion + Int128(parts.nanos)) * Self.billion)
            return
        }
        let offset = reader.offset
        guard try reader.readArrayHeader() == 2 else {
            throw corrupted("a duration has two parts", at: offset)
        }
        let high = try reader.decode(Int64.self)
        let low = try reader.decode(UInt64.self)
        if mode.isInteroperable, Self.isRusts(high: high, low: low) {
            throw corrupted(Self.serdeAdvice, at: offset)
        }
        self.init(high: high, low: low)
    }

    init(high: Int64, low: UInt64) { self.init(attoseconds: Int128(high) << 64 | Int128(low)) }

    static var serdeAdvice: String { "the duration is in seconds and nanoseconds: use the serde mode" }

    /// Of Swift's durations, this matches none in whole nanoseconds, and one in 10¹⁰ of the others.
    static func isRusts(high: Int64, low: UInt64) -> Bool {
        high > 0 && low < billion && Duration(high: high, low: low).attoseconds % billion != 0
    }

    /// Writes Swift's form, or Rust's in the serde mode, rounded down to nanoseconds.
    public func write(messagePack writer: inout MessagePackWriter) throws {
        guard writer.settings.mode.isSerde else {
            writer.writeArrayHeader(count: 2)
            writer.write(Int64(attoseconds >> 64))
            writer.write(UInt64(truncatingIfNeeded: attoseconds))
            return
        }
        let nanoseconds = attoseconds / Self.billion
        guard self >= .zero, let seconds = UInt64(exactly: nanoseconds / Self.billion) else {
            throw unencodable(Self.self, "Rust's Duration cannot hold \(self)")
        }
        try writer.encode(Serde(secs: seconds, nanos: UInt32(nanoseconds % Self.billion)))
    }
}

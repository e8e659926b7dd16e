/// The values that a wrapper stores, found by reflection.
///
/// A wrapper may call `encode(to:)` or `init(from:)` of its value itself. A `Date` then makes the same calls
/// as a `Double`, and a `Duration` as two integers, so only what the wrapper stores tells them apart.
struct WrapperContents {
    /// The dates by their own Codable form, which is seconds since 2001.
    private(set) var dates: [Double: any Encodable] = [:]
    private(set) var durations: Set<Duration> = []
    private var values: [Any]

    /// A wrapper may also refer to a large graph, so the search is breadth-first and visits at most
    /// `extraValues` more values than a small wrapper has.
    init(of wrapper: Any, _ mode: MessagePackMode, extraValues: Int = 0) {
        values = [wrapper]
        var index = 0
        while index < values.count {
            let value = values[index]
            index += 1
            if let seconds = mode.foreignTypes?.dateSeconds(of: value) {
                dates[seconds] = value as? any Encodable
            } else if type(of: value) == Duration.self, let duration = value as? Duration {
                durations.insert(duration)
            } else {
                for mirror in sequence(first: Mirror(reflecting: value), next: \.superclassMirror) {
                    values += mirror.children.prefix(32 + extraValues - values.count).map(\.value)
                }
            }
        }
    }

    /// The bit patterns of the stored numbers and raw values, as `Double`.
    func numbers() -> Set<UInt64> { Set(values.compactMap { Self.number($0)?.bitPattern }) }

    private static func number(_ value: Any) -> Double? {
        switch value {
        case let number as any BinaryFloatingPoint: Double(number)
        case let number as any BinaryInteger: Double(number)
        case let named as any RawRepresentable: named.rawValue as? Double
        default: nil
        }
    }
}

/// A value that has passed through the calls of `Date`'s or `Duration`'s own conformance.
enum WrappedValue {
    case number(Double)
    case halves(high: Int64, low: UInt64)

    /// Whether it is among `WrapperContents.numbers()`.
    func isAmong(_ numbers: Set<UInt64>) -> Bool {
        switch self {
        case .number(let number): numbers.contains(number.bitPattern)
        case .halves(let high, let low):
            numbers.isSuperset(of: [Double(high).bitPattern, Double(low).bitPattern])
        }
    }

    static func opaqueReason(_ wrapper: Any.Type) -> String {
        "\(wrapper) may be hiding a date or a duration, and allowsOpaqueWrappers is off"
    }
}

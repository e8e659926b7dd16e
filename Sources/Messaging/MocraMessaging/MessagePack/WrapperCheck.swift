/// What a wrapper has read through the calls of `Date(from:)` or `Duration(from:)`, to compare with what it
/// stores.
struct WrapperCheck {
    enum Reading {
        /// A date that was given as its seconds since 2001.
        case date(Double)
        /// Rust's duration that was given as Swift's two halves.
        case duration(Duration)
        /// Numbers that were given as they are.
        case unchanged(WrappedValue)
    }

    /// Each reading, with its value's index in the source.
    var readings: [(index: Int, reading: Reading)] = []

    /// Throws if `wrapper` has misread a value. Returns false if it must be decoded again, because one of
    /// its values has turned out to be Rust's duration, or not to be.
    func accepts<Value>(_ wrapper: Value, from decoder: ValueDecoder) throws -> Bool {
        let source = decoder.source
        let settings = source.settings
        let extraValues = 16 * (source.values[decoder.index].next - decoder.index)
        let contents = WrapperContents(of: wrapper, settings.mode, extraValues: extraValues)
        let numbers = settings.allowsOpaqueWrappers ? nil : contents.numbers()
        var isFinal = true
        for (index, reading) in readings {
            func refusal(_ reason: String) -> DecodingError {
                corrupted(reason, at: source.values[index].offset, path: decoder.codingPath)
            }
            switch reading {
            case .date(let seconds):
                if contents.dates[seconds] == nil { throw refusal("expected a number, but found a date") }
            case .duration(let duration):
                if contents.durations.contains(duration) { continue }
                guard source.settle(index, isDuration: false) else {
                    throw refusal("expected an array, but found a duration")
                }
                isFinal = false
            case .unchanged(.number(let seconds)) where contents.dates[seconds] != nil:
                guard settings.readsDatesFromNumbers else { throw refusal(MessagePackMode.numberAdvice) }
                throw refusal("Date(from:) would count the number from 2001, and allowsOpaqueWrappers is off")
            case .unchanged(.halves(let high, let low))
            where contents.durations.contains(Duration(high: high, low: low)):
                guard settings.mode.isSerde else { throw refusal(Duration.serdeAdvice) }
                guard source.settle(index, isDuration: true) else {
                    throw refusal("the duration is not in seconds and nanoseconds")
                }
                isFinal = false
            case .unchanged(let value):
                if let numbers, !value.isAmong(numbers) {
                    throw refusal(WrappedValue.opaqueReason(Value.self))
                }
            }
        }
        return isFinal
    }
}

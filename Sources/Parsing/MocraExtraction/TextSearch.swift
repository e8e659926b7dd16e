// Runs one pattern over one text, position by position, so that the work on any text is bounded.
internal import CPCRE2

/// Finds the matches of a pattern in a text, from its start on.
///
/// PCRE2 limits backtracking at each start position, but not the total or the forward scanning. So each call
/// covers a window of start positions, smaller in a long text, and the deadline is checked between calls. A
/// window that hits the match limit is retried with a higher limit and fewer positions.
@safe struct TextSearch: ~Copyable {
    /// The work budget of one PCRE2 call, which takes up to a second or two.
    private static let workMax = 400_000_000
    /// The match limits per start position for the first attempt and the retry. A retry adds 4 per byte of
    /// text.
    private static let stepsMax = 20_000
    private static let stepsOnceMoreMax = 5_000_000
    private static let timeMax = Duration.seconds(2)
    private static let heapKiBMax: UInt32 = 64 << 10
    /// The stack's size limit. Its memory is committed on demand.
    private static let stackBytesMax = 64 << 20

    /// A text of up to this size is one window.
    private static let windowBytesMax = 8 << 10
    /// The limits of a first attempt. PCRE2 only reads a context, so all threads can share it.
    private nonisolated(unsafe) static let firstContext: OpaquePointer? = {
        let context = unsafe pcre2_match_context_create_8(nil)
        unsafe pcre2_set_heap_limit_8(context, heapKiBMax)
        unsafe pcre2_set_match_limit_8(context, UInt32(stepsMax))
        return unsafe context
    }()

    private let pattern: CompiledPattern
    private let text: [UInt8]
    private let data: OpaquePointer
    private let context: OpaquePointer
    private var stack: OpaquePointer?
    private var at = 0
    private var options: UInt32 = PCRE2_NO_UTF_CHECK
    private var deadline: ContinuousClock.Instant?
    private var isSecondTry = false
    /// Whether a time or resource limit ended the search, so that matches may be missing.
    private(set) var isFailed = false

    /// The text has to be well-formed UTF-8.
    init(_ pattern: CompiledPattern, _ text: [UInt8]) {
        self.pattern = pattern
        self.text = text
        let data = unsafe pcre2_match_data_create_from_pattern_8(pattern.pointer, nil)
        let context = unsafe pcre2_match_context_create_8(nil)
        guard let data = unsafe data, let context = unsafe context else { preconditionFailure("no memory") }
        unsafe pcre2_set_heap_limit_8(context, Self.heapKiBMax)
        unsafe (self.data, self.context) = unsafe (data, context)
    }

    deinit {
        unsafe pcre2_match_data_free_8(data)
        unsafe pcre2_match_context_free_8(context)
        if let stack = unsafe stack { unsafe pcre2_jit_stack_free_8(stack) }
    }

    /// Whether the pattern matches, if one call of PCRE2 within the first attempt's limits can tell.
    static func matchesAtOnce(_ pattern: CompiledPattern, _ text: Span<UInt8>) -> Bool? {
        guard text.count <= windowBytesMax, let context = unsafe firstContext,
            let data = unsafe pcre2_match_data_create_8(1, nil)
        else { return nil }
        defer { unsafe pcre2_match_data_free_8(data) }
        let result = unsafe text.withUnsafeBufferPointer {
            unsafe pcre2_match_8(
                pattern.pointer, $0.baseAddress, $0.count, 0, PCRE2_NO_UTF_CHECK, data, context)
        }
        return result >= 0 ? true : result == PCRE2_ERROR_NOMATCH ? false : nil
    }

    /// Appends the start and end offsets of the next match and its groups, with `UInt32.max` for a group that
    /// did not participate. False if there is no further match.
    mutating func next(into offsets: inout [UInt32]) -> Bool {
        while !isFailed, at <= text.count {
            let steps = isSecondTry ? Self.stepsOnceMoreMax + 4 * text.count : Self.stepsMax
            let last = min(at + max(16, Self.workMax / (steps + text.count)), text.count)
            let result = match(upTo: last, steps: steps)
            // Most searches end without a match in their only window, and need not read the clock.
            if result >= 0 || last < text.count, isLate() { isFailed = true }
            if result == PCRE2_ERROR_MATCHLIMIT, !isSecondTry {
                isSecondTry = true
                continue
            }
            isSecondTry = false
            if result >= 0 {
                append(to: &offsets)
                return true
            }
            guard result == PCRE2_ERROR_NOMATCH else {
                isFailed = true
                return false
            }
            options = PCRE2_NO_UTF_CHECK
            at = last + 1
            while at < text.count, text[at] & 0xC0 == 0x80 { at += 1 }
        }
        return false
    }

    private mutating func append(to offsets: inout [UInt32]) {
        let found = unsafe pcre2_get_ovector_pointer_8(data)
        for index in 0..<(2 * pattern.groupCount) {
            offsets.append(unsafe UInt32(truncatingIfNeeded: found?[index] ?? 0))
        }
        let end = unsafe found?[1] ?? 0
        // The next match may start at this one's end, but an empty match must not repeat there.
        let isEmpty = unsafe found?[0] == end
        options = PCRE2_NO_UTF_CHECK | (isEmpty ? PCRE2_NOTEMPTY_ATSTART : 0)
        at = max(at, end)
    }

    private mutating func match(upTo last: Int, steps: Int) -> Int32 {
        unsafe pcre2_set_match_limit_8(context, UInt32(clamping: steps))
        unsafe pcre2_set_offset_limit_8(context, last)
        let result = matchOnce()
        // The default JIT stack is enough for most patterns, so a larger one is allocated only on demand.
        guard result == PCRE2_ERROR_JIT_STACKLIMIT, unsafe stack == nil else { return result }
        unsafe stack = pcre2_jit_stack_create_8(32 << 10, Self.stackBytesMax, nil)
        unsafe pcre2_jit_stack_assign_8(context, nil, UnsafeMutableRawPointer(stack))
        return matchOnce()
    }

    private func matchOnce() -> Int32 {
        unsafe text.withUnsafeBufferPointer { text in
            unsafe pcre2_match_8(pattern.pointer, text.baseAddress, text.count, at, options, data, context)
        }
    }

    private mutating func isLate() -> Bool {
        let now = ContinuousClock.now
        guard let deadline else {
            deadline = now + Self.timeMax
            return false
        }
        return now > deadline
    }
}

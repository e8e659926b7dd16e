// Tests the default policy for each error kind, overrides, retry budgets and error thresholds.

import MocraFastPath
import Testing

@testable import MocraModel

/// The expected policy for a group of error kinds.
private struct Line: Sendable, CustomTestStringConvertible {
    var kinds: [ErrorKind]
    var blame: Blame?
    /// Nil means unlimited retries.
    var retries: Int?
    /// The maximum delays before the first retry and before a late one.
    var firstMs = 0
    var lastMs = 0
    var ending: ErrorPolicyRow.Ending
    var heedsRetryAfter = false

    var testDescription: String { kinds.map(\.rawValue).joined(separator: ", ") }
}

private let lines = [
    Line(kinds: [.dns], blame: .path, retries: 3, firstMs: 2_000, lastMs: 300_000, ending: .item),
    Line(
        kinds: [.connect, .reset, .timeoutConnect, .timeoutFirstByte, .timeoutIdle, .timeoutTotal, .slow],
        blame: .target, retries: 3, firstMs: 2_000, lastMs: 300_000, ending: .item),
    Line(kinds: [.tls], blame: .target, retries: 1, firstMs: 30_000, lastMs: 30_000, ending: .item),
    Line(kinds: [.protocol, .decode, .tooLarge, .bomb], blame: .target, retries: 0, ending: .item),
    Line(
        kinds: [.http429, .http503], blame: .target, retries: 5, firstMs: 5_000, lastMs: 600_000,
        ending: .deadLetter, heedsRetryAfter: true),
    Line(kinds: [.http5xx], blame: .target, retries: 3, firstMs: 5_000, lastMs: 600_000, ending: .item),
    Line(kinds: [.http4xx, .redirectLoop, .standIn], blame: .target, retries: 0, ending: .item),
    Line(kinds: [.proxy], blame: .path, retries: 3, ending: .deadLetter),
    Line(
        kinds: [.blocked, .robots, .scope, .budget, .trap, .duplicate], blame: nil, retries: 0,
        ending: .skip),
    Line(
        kinds: [.parse, .generate, .middleware], blame: .us, retries: 1, firstMs: 5_000, lastMs: 5_000,
        ending: .deadLetter),
    Line(kinds: [.poison], blame: .us, retries: 0, ending: .deadLetter),
    Line(kinds: [.hang], blame: .us, retries: 1, firstMs: 30_000, lastMs: 30_000, ending: .deadLetter),
    Line(
        kinds: [.sink, .store, .queue, .raft, .diskFull], blame: .us, retries: nil, firstMs: 1_000,
        lastMs: 300_000, ending: .waits),
    Line(kinds: [.config, .rateLimited, .internal], blame: .us, retries: 0, ending: .item),
    Line(kinds: [.cancelled], blame: .us, retries: 0, ending: .waits),
]

@Suite("Error policy")
struct ErrorPolicyTests {
    private let policy = ErrorPolicy(requestMaxRetries: 100)

    private func failure(_ kind: ErrorKind, after retries: Int = 0) -> FailureFacts {
        var facts = FailureFacts(kind)
        facts.retriesSoFar = retries
        return facts
    }

    @Test func `this suite's table of expected error handling lists each error kind exactly once`() {
        #expect(Set(lines.flatMap(\.kinds)) == Set(ErrorKind.allCases))
        #expect(lines.flatMap(\.kinds).count == ErrorKind.allCases.count)
    }

    @Test(arguments: lines)
    fileprivate func `each error kind gets its expected default retries, backoff and final outcome`(
        line: Line
    ) {
        for kind in line.kinds {
            let row = ErrorPolicyRow.standard(kind)
            #expect(kind.blame == line.blame)
            #expect(row.ending == line.ending)
            #expect(row.heedsRetryAfter == line.heedsRetryAfter)
            #expect(row.backoff.waitMs(retry: 0, random: .max) == line.firstMs)
            #expect(row.backoff.waitMs(retry: 40, random: .max) == line.lastMs)
            guard let retries = line.retries else {
                // These kinds are retried without limit.
                let step = policy.decide(failure(kind, after: 1_000_000), random: .max).step
                #expect(step == .wait(ms: line.lastMs))
                continue
            }
            for retry in 0..<retries {
                let step = policy.decide(failure(kind, after: retry), random: .max).step
                let waitMs = row.backoff.waitMs(retry: retry, random: .max)
                #expect(step == .retry(afterMs: waitMs, holdsHost: line.heedsRetryAfter))
            }
            let end = ErrorPolicy.Decision(step: .end(line.ending))
            #expect(policy.decide(failure(kind, after: retries), random: .max) == end)
            var hopeless = failure(kind)
            hopeless.isRetryable = false
            #expect(policy.decide(hopeless, random: .max) == end)
        }
    }

    @Test
    func `the fetcher and the error policy agree on whether each error is the site's, network's or ours`() {
        for kind in FetchErrorKind.allCases where ErrorPolicyRow.standard(ErrorKind(kind)).ending != .skip {
            #expect(ErrorKind(kind).blame == kind.blame, "\(kind)")
        }
    }

    @Test(
        arguments: [
            (nil, 5_000), (0, 0), (7_000, 7_000), (-5, 0), (99_999_999, 3_600_000),
        ] as [(Int?, Int)])
    func `Retry-After overrides the backoff, up to a limit`(askedMs: Int?, waitMs: Int) {
        var facts = failure(.http429)
        facts.retryAfterMs = askedMs
        let step = policy.decide(facts, random: .max).step
        #expect(step == .retry(afterMs: waitMs, holdsHost: true))
        // Retry-After applies only to 429 and 503.
        facts.kind = .http5xx
        #expect(policy.decide(facts, random: .max).step == .retry(afterMs: 5_000, holdsHost: false))
    }

    @Test func `a request or the configuration can lower the error policy's number of retries`() {
        var facts = failure(.connect, after: 1)
        facts.requestLimit = 1
        #expect(policy.decide(facts, random: 0).step == .end(.item))
        facts.requestLimit = 50
        facts.retriesSoFar = 3
        #expect(policy.decide(facts, random: 0).step == .end(.item))
        let two = ErrorPolicy(requestMaxRetries: 2)
        #expect(two.decide(failure(.http503, after: 2), random: 0).step == .end(.deadLetter))
        #expect(two.decide(failure(.http503, after: 1), random: 0).step != .end(.deadLetter))
    }

    // MARK: Overrides

    private func decide(
        _ facts: FailureFacts, _ overrides: (inout PolicyOverride) -> Void...
    ) -> ErrorPolicy.Decision {
        let list = overrides.map { change in
            var override = PolicyOverride()
            change(&override)
            return override
        }
        return ErrorPolicy(requestMaxRetries: 3, overrides: list).decide(facts, random: .max)
    }

    @Test func `an error policy override changes only the settings that it specifies`() {
        let facts = failure(.connect, after: 3)
        #expect(decide(facts, { $0.deadLetter = .onExhausted }).step == .end(.deadLetter))
        #expect(
            decide(failure(.connect), { $0.deadLetter = .onExhausted }).step
                == .retry(afterMs: 2_000, holdsHost: false))
        #expect(decide(failure(.connect), { $0.deadLetter = .always }).step == .end(.deadLetter))
        #expect(decide(failure(.parse, after: 1), { $0.deadLetter = .never }).step == .end(.item))
        #expect(decide(facts, { $0.maxRetries = 10 }).step == .retry(afterMs: 16_000, holdsHost: false))
        #expect(decide(failure(.connect), { $0.isRetryable = false }).step == .end(.item))
        #expect(decide(failure(.connect), { $0.alert = true }).alert)
        #expect(
            decide(failure(.connect, after: 2), { $0.backoff = .linear(stepMs: 100, maxMs: 250) }).step
                == .retry(afterMs: 250, holdsHost: false))
        // An override can allow retries that both the default policy and the failure rule out.
        var bomb = failure(.bomb)
        bomb.isRetryable = false
        #expect(decide(bomb, { $0.isRetryable = true }).step == .retry(afterMs: 0, holdsHost: false))
        bomb.retriesSoFar = 3
        #expect(decide(bomb, { $0.isRetryable = true }).step == .end(.item))
        bomb.retriesSoFar = 0
        bomb.requestLimit = 0
        #expect(decide(bomb, { $0.isRetryable = true }).step == .end(.item))
    }

    @Test func `Retry-After applies even if an error policy override removes the backoff`() {
        var facts = failure(.http429)
        facts.retryAfterMs = 9_000
        let decision = decide(facts, { $0.backoff = RetrySchedule.none })
        #expect(decision.step == .retry(afterMs: 9_000, holdsHost: true))
    }

    @Test func `when several error policy overrides match, the last one wins for each setting`() {
        let decision = decide(
            failure(.connect),
            {
                $0.alert = true
                $0.backoff = .linear(stepMs: 1, maxMs: 1)
            },
            {
                $0.kind = .connect
                $0.backoff = .linear(stepMs: 7, maxMs: 7)
            },
            {
                $0.kind = .reset
                $0.backoff = .linear(stepMs: 9, maxMs: 9)
            })
        #expect(decision == .init(step: .retry(afterMs: 7, holdsHost: false), alert: true))
    }

    @Test(arguments: [
        ("example.org", true), ("www.example.org", true), ("badexample.org", false), ("org", false),
        ("example.org.evil.net", false), ("", false),
    ])
    func `an error policy override for a domain also matches its subdomains`(host: String, isMeant: Bool) {
        var facts = failure(.connect)
        facts.host = host
        let decision = decide(
            facts,
            {
                $0.domain = "example.org"
                $0.alert = true
            })
        #expect(decision.alert == isMeant)
    }

    @Test func `an error policy override with a phase or event type applies only to matching failures`() {
        var facts = failure(.parse)
        facts.phase = .parse
        facts.eventType = .response
        #expect(decide(facts, { ($0.phase, $0.alert) = (.parse, true) }).alert)
        #expect(!decide(facts, { ($0.phase, $0.alert) = (.fetch, true) }).alert)
        #expect(decide(facts, { ($0.eventType, $0.alert) = (.response, true) }).alert)
        #expect(!decide(facts, { ($0.eventType, $0.alert) = (.request, true) }).alert)
    }

    @Test func `a catch-all error policy override ignores robots.txt skips, sink waits and cancellations`() {
        #expect(decide(failure(.robots), { $0.deadLetter = .always }).step == .end(.skip))
        #expect(decide(failure(.sink), { $0.deadLetter = .always }).step == .wait(ms: 1_000))
        #expect(decide(failure(.cancelled), { $0.isRetryable = true }).step == .end(.waits))
    }

    @Test func `an invalid error policy override is reported with its key, its value and the valid values`() {
        func faults(_ change: (inout PolicyOverride) -> Void) -> [String] {
            var override = PolicyOverride()
            change(&override)
            return override.faults(index: 2).map(\.key)
        }
        let prefix = "policy.overrides[2]"
        #expect(faults { _ in } == [prefix])
        #expect(faults { ($0.kind, $0.alert) = (.dns, true) } == [])
        #expect(faults { ($0.kind, $0.alert) = (.robots, true) } == [prefix + ".kind"])
        #expect(faults { ($0.kind, $0.alert) = (.store, true) } == [prefix + ".kind"])
        for domain in ["", "Example.org", "a..b", ".org", "org.", "-a.org", "a b", "*.org", "é.org"] {
            #expect(faults { ($0.domain, $0.alert) = (domain, true) } == [prefix + ".domain"], "\(domain)")
        }
        #expect(faults { $0.maxRetries = -1 } == [prefix + ".max_retries"])
        #expect(faults { $0.maxRetries = 101 } == [prefix + ".max_retries"])
        #expect(faults { $0.maxRetries = 100 } == [])
        #expect(faults { ($0.isRetryable, $0.maxRetries) = (false, 1) } == [prefix + ".max_retries"])
        #expect(faults { $0.backoff = .fullJitter(baseMs: 0, maxMs: 5) } == [prefix + ".backoff"])
        #expect(faults { $0.backoff = .exponential(baseMs: 6, maxMs: 5) } == [prefix + ".backoff"])
        #expect(faults { $0.backoff = .linear(stepMs: 1, maxMs: .max) } == [prefix + ".backoff"])
        #expect(faults { $0.backoff = RetrySchedule.none } == [])
        var wrong = PolicyOverride()
        (wrong.maxRetries, wrong.domain) = (500, "X")
        #expect(PolicyOverride.faults([wrong, wrong]).count == 4)
        #expect(wrong.faults(index: 0)[1].description.contains("found \"500\", accepted: 0 to 100"))
    }

    // MARK: Budgets

    @Test
    func `an exhausted retry budget for site errors delays their retries, but not those of DNS errors`() {
        let budget = RetryBudget.Configuration(ratio: 0, perSecondMin: 1, windowMs: 2_000)
        var machine = ErrorPolicyMachine(ErrorPolicy(), budget: budget)
        let now = LoopInstant(nanoseconds: 5_000_000_000)
        for _ in 0..<2 {
            let step = machine.failed(failure(.connect), random: 0, at: now).step
            #expect(step == .retry(afterMs: 0, holdsHost: false))
        }
        let third = machine.failed(failure(.connect), random: 0, at: now).step
        #expect(third == .retry(afterMs: 2_000, holdsHost: false))
        let fourth = machine.failed(failure(.connect), random: .max, at: now).step
        #expect(fourth == .retry(afterMs: 3_999, holdsHost: false))
        #expect(machine.postponed == 2)
        let other = machine.failed(failure(.dns), random: 0, at: now).step
        #expect(other == .retry(afterMs: 0, holdsHost: false))
        // A final failure uses no budget, and the budget refills after one window.
        #expect(machine.failed(failure(.connect, after: 3), random: 0, at: now).step == .end(.item))
        let later = now.advanced(byMs: 2_100)
        #expect(
            machine.failed(failure(.connect), random: 0, at: later).step
                == .retry(afterMs: 0, holdsHost: false))
        #expect(machine.postponed == 2)
    }

    // MARK: Thresholds

    @Test func `consecutive internal errors stop the run, and a success resets the count`() {
        var machine = ErrorThresholdMachine(taskMaxErrors: 3, moduleMaxErrors: [2, 2])
        #expect(machine.failed(.internal, module: 0) == nil)
        #expect(machine.failed(.config, module: 1) == nil)
        #expect(machine.hasFailures)
        machine.succeeded(module: 1)
        #expect(!machine.hasFailures)
        #expect(machine.failed(.config, module: 0) == nil)
        #expect(machine.failed(.config, module: 0) == nil)
        // Failures of sites and networks neither add to the count nor reset it.
        #expect(machine.failed(.http5xx, module: 0) == nil && machine.failed(.dns, module: 0) == nil)
        #expect(machine.failed(.internal, module: 0) == .task(errors: 3, last: .internal))
        #expect(machine.failed(.internal, module: 0) == .task(errors: 4, last: .internal))
    }

    @Test func `each module's consecutive errors are counted separately, and reset when it succeeds`() {
        var machine = ErrorThresholdMachine(taskMaxErrors: 0, moduleMaxErrors: [2, 2])
        #expect(machine.failed(.parse, module: 0) == nil)
        #expect(machine.failed(.parse, module: 1) == nil)
        machine.succeeded(module: 0)
        #expect(machine.failed(.hang, module: 0) == nil)
        #expect(machine.failed(.connect, module: 0) == nil)
        let stop = machine.failed(.poison, module: 0)
        #expect(stop == .module(0, errors: 2, last: .poison))
        #expect(stop?.description.contains("crawler.module_max_errors") == true)
        #expect(machine.failed(.generate, module: 1) == .module(1, errors: 2, last: .generate))
    }

    @Test func `only module and internal errors count towards a run's error limit, and 0 disables it`() {
        var machine = ErrorThresholdMachine(taskMaxErrors: 1, moduleMaxErrors: [1])
        let counted = ErrorKind.allCases.filter { machine.failed($0, module: 0) != nil }
        #expect(Set(counted) == [.parse, .generate, .middleware, .poison, .hang, .config, .internal])
        var off = ErrorThresholdMachine(taskMaxErrors: 0, moduleMaxErrors: [0])
        for _ in 0..<1_000 { #expect(off.failed(.parse, module: 0) == nil) }
    }
}

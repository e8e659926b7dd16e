package import MocraFastPath

/// Changes a page's request, or ends the page without a fetch.
package protocol FetchStage: AnyObject {
    func prepare(_ attempt: Attempt) -> StageResult
    /// Called if `prepare` returns `wait`. Nil continues.
    func wait(before attempt: Attempt) async -> Verdict?
}

extension FetchStage {
    package func wait(before attempt: Attempt) async -> Verdict? { nil }
}

/// Adds header fields to a page's request. It may be called several times for one attempt.
package protocol HeaderStage: AnyObject {
    func addHeaders(to headers: inout [HeaderField], of page: PendingRequest)
}

/// Changes a request last. These changes are not recorded anywhere.
package protocol SendStage: AnyObject {
    /// - Parameter attempt: Nil for robots.txt, and for the requests that stages and downloaders make.
    func send(_ request: inout FetchRequest, for attempt: Attempt?)
}

/// Sees a failed fetch before the retry policy, unless this machine or its network was at fault.
package protocol FailureStage: AnyObject {
    func failed(_ failure: FetchFailure, _ attempt: Attempt) async -> Verdict?
}

/// Sees a page that gets no further attempt, before it becomes a dead letter or its step hears of it.
package protocol GiveUpStage: AnyObject {
    func giveUp(_ attempt: Attempt, after failure: FetchFailure) -> GiveUpResult?
    /// Whether it would try the page over HTTP after a failed connection.
    func fallsBackToHTTP(_ page: PendingRequest) -> Bool
}

extension GiveUpStage {
    package func fallsBackToHTTP(_ page: PendingRequest) -> Bool { false }
}

/// Reads a response before its step does.
package protocol ResponseStage: AnyObject {
    func inspect(_ response: borrowing Response, _ attempt: Attempt) -> StageResult
    /// Called if `inspect` returns `wait`. It may replace the response. Nil continues.
    func wait(with response: inout Response, _ attempt: Attempt) async -> Verdict?
}

extension ResponseStage {
    package func wait(with response: inout Response, _ attempt: Attempt) async -> Verdict? { nil }
}

/// Changes a step's output while its response is still available. Its warnings become the page's gaps.
///
/// Isolation: the step's thread, which is not the lane's for a large page. It therefore gets no `Attempt`.
package protocol OutputStage: AnyObject, Sendable {
    /// Whether `complete` must be called, which happens before any stage's `review`.
    func waits(for response: borrowing Response) -> Bool
    func complete(_ output: inout NodeOutput, of response: borrowing Response, _ call: StepCall) async
    func review(_ output: inout NodeOutput, of response: borrowing Response, _ call: StepCall)
}

extension OutputStage {
    package func waits(for response: borrowing Response) -> Bool { false }
    package func complete(_ output: inout NodeOutput, of response: borrowing Response, _ call: StepCall) async
    {}
}

/// Sees how an attempt ends, before anything is committed.
package protocol VerdictStage: AnyObject {
    /// Returns the verdict, or another in its place. It must not turn any other into `commit`.
    func review(_ verdict: Verdict, _ attempt: Attempt) -> Verdict
}

/// Sees the responses that do not reach the decision phase: robots.txt, subrequests, and those that a stage
/// has intercepted.
package protocol SideResponseStage: AnyObject {
    /// - Parameter attempt: Set for an intercepted response.
    func received(_ download: borrowing Download, for request: FetchRequest, _ attempt: Attempt?) -> [Attempt
        .Write]
}

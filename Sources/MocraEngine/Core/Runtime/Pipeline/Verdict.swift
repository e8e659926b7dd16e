package import MocraFastPath

/// How an attempt at a page ends. Only `LeaseSettler.settle` applies one.
///
/// A step that must hear how each request ends, as that of a list, gets a filtered or dead-lettered page as a
/// failure instead.
package enum Verdict: Sendable {
    /// The page is done, with the attempt's output and its next request.
    case commit
    /// The page is fetched again. Whoever returns this checks the limit on retries.
    case retry(afterMs: Int, cause: RetryCause, blocksHost: Bool = false)
    /// The page stays queued, and the attempt does not count.
    case putBack(until: LoopInstant? = nil)
    /// The page is counted as skipped.
    case filter(SkipReason)
    /// The page has failed, with this message. A persistent run can requeue it.
    indirect case deadLetter(ErrorKind, String)
    /// The run ends, and the page stays queued for a resume.
    indirect case failRun(EngineError)

    /// Retries the page without a delay and without using up its retries, since the page is not at fault.
    package static var repeatAtOnce: Verdict { .retry(afterMs: 0, cause: .machine) }
}

/// What a stage tells the pipeline.
package enum StageResult: Sendable {
    /// The page continues with the next stage.
    case next
    /// The pipeline calls the stage's `wait` method.
    case wait
    /// The page skips everything up to the verdict phase.
    case end(Verdict)
}

/// What a stage does in place of counting a page's final failure.
package enum GiveUpResult: Sendable {
    /// The page is done, and this request continues its work.
    case replace(PendingRequest)
    /// The page's step gets this failure, for which the site is not to blame.
    case refuse(FetchFailure)
    /// The page fails with this cause, of which its own failure was only a consequence.
    case restate(FetchFailure)
}

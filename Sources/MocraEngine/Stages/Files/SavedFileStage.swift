import MocraFastPath

/// Checks the responses that a step would save, and counts what its types and patterns make of them.
///
/// An error page under a file's type becomes a failure. A file that asks not to be indexed is withheld if the
/// crawl has a purpose.
final class SavedFileStage: Feature {
    private final class Decision: ResponseStage {
        func inspect(_ response: borrowing Response, _ attempt: Attempt) -> StageResult {
            guard let saving = attempt.saver?.saving, attempt.decision == .parse,
                response.download.savedFile == nil,
                response.request.method != "HEAD", let type = response.contentType, type.promisesBinaryFile,
                saving.choice(for: response)?.isSaved == true,
                !response.isBodySkipped, response.withBody(FileSaving.isNoFile)
            else { return .next }
            let message = "the body is empty or an HTML page, although its type is \(type.essence)"
            attempt.decision = .fail(
                FetchFailure(kind: .decode, message: message, isRetryable: false), isDeadLetter: false)
            attempt.gaps.add(.fileMismatch(response.url))
            return .next
        }
    }

    private final class Document: ResponseStage {
        private let usage: UsageGate?

        init(_ usage: UsageGate?) { self.usage = usage }

        func inspect(_ response: borrowing Response, _ attempt: Attempt) -> StageResult {
            guard let saving = attempt.saver?.saving,
                !response.isHTML || response.download.savedFile != nil
                    || saving.mayTakePage(
                        at: response.url, disposition: response.header("content-disposition")),
                let choice = saving.choice(for: response)
            else { return .next }
            attempt.ruleCounts += saving.counts(of: choice, at: response.url)
            if choice.isSaved,
                let directive = response.robots.directive(against: choice.type, at: response.fetchedAt)
            {
                if usage?.purposes[attempt.module].isEmpty == false { return .wait }
                attempt.gaps.add(.noindexFile(response.url, directive: directive))
            }
            return .next
        }

        func wait(with response: inout Response, _ attempt: Attempt) async -> Verdict? {
            let type: ContentType? = attempt.saver?.saving?.choice(for: response)?.type
            let directive: String =
                response.robots.directive(against: type, at: response.fetchedAt) ?? "noindex"
            if response.isHTML, attempt.isInScope, attempt.rules?.reach.carriesWork != true {
                usage?.context.followLinks(of: response, attempt)
            }
            return await usage?.withhold(attempt, reason: "marked with the directive \(directive)")
        }
    }

    private let usage: UsageGate?
    private let context: FeatureContext

    init?(_ context: FeatureContext, _ usage: UsageGate?) {
        guard context.hasStep(where: { $0.saving != nil }) else { return nil }
        self.usage = usage
        self.context = context
    }

    func addStages(to pipeline: Pipeline) {
        pipeline.decision.append(Decision())
        pipeline.document.append(Document(usage))
        OutsideFileStage(context)?.addStages(to: pipeline)
    }

    /// Adds to the gate's rule that a file with such a directive must not stream to its place.
    static func streamingRule(after gate: BodySaver.Rule?, _ policy: PageRobotsPolicy) -> BodySaver.Rule? {
        guard let gate, policy.obeysDirectives else { return gate }
        return { headers, head in
            var directives = RobotsDirectives()
            for header in headers where header.name.lowercased() == "x-robots-tag" {
                directives.add(header: header.value, productToken: policy.productToken)
            }
            let type: ContentType? = FileSaving.type(
                declaredAs: ContentType.field(in: headers), head: head
            )
            // A page may have the directive in its markup.
            return type?.isHTML != true && directives.directive(against: type, at: .now()) == nil
                && gate(headers, head)
        }
    }
}

extension RobotsDirectives {
    /// The directive that keeps a file of this type out of an index.
    fileprivate func directive(against type: ContentType?, at moment: WallClockInstant) -> String? {
        if forbidsIndexing(at: moment) { return "noindex" }
        return noimageindex && type?.essence.hasPrefix("image/") == true ? "noimageindex" : nil
    }
}

extension CrawlWarning {
    fileprivate static func fileMismatch(_ url: WebURL) -> CrawlWarning {
        CrawlWarning(
            "file_failed", subject: String(url.host), example: url.href,
            cause: "responses had the type of a file, but were empty or HTML pages, and were not saved",
            remedy: "inspect one with mocra fetch; the site may need a cookie or a Referer header")
    }

    fileprivate static func noindexFile(_ url: WebURL, directive: String) -> CrawlWarning {
        CrawlWarning(
            "noindex_files", example: url.href,
            cause: "files were saved although they have the directive \(directive)")
    }
}

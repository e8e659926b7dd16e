// Turns a run's events into spans: one for the run, and a child for each sampled page. It never slows the
// run, and drops the events that it cannot keep up with.

import MocraEngine
import MocraFastPath
import Synchronization
import Tracing

final class RunTracer: Sendable {
    /// The size of its event buffer.
    static let eventsMax = 4_096
    /// The most open page spans. Further pages get none.
    private static let pagesMax = 4_096

    private let sampler: SpanSampler
    /// The spans of the runs in progress, by run id.
    private let runs = Mutex<[String: InstrumentationContext]>([:])

    private var tracer: any Tracer { sampler.tracer }

    /// - Parameter ratio: The fraction of pages that get spans.
    init(tracer: any Tracer, ratio: Double) { sampler = SpanSampler(tracer: tracer, ratio: ratio) }

    var raftSpans: @Sendable (String) -> SpanSampler.End? {
        { [sampler] name in sampler.samplesNext() ? sampler.begin(name, in: .topLevel) { _ in } : nil }
    }

    /// The tracer for a run's stages, whose spans are children of the run's span. A sharded run has no such
    /// span, so its stages join the caller's trace, or one with the run's id.
    func stages(of record: RunRecord) -> any StageTracer {
        let id = record.id.filter { $0 != "-" }
        let context =
            runs.withLock { $0[record.id] } ?? context(record.traceparent ?? "00-\(id)-\(id.suffix(16))-01")
        return RunStages(sampler: sampler, run: record.id, context: context)
    }

    private func context(_ traceparent: String?) -> InstrumentationContext {
        var context = InstrumentationContext.topLevel
        if let traceparent {
            tracer.extract(["traceparent": traceparent], into: &context, using: FieldExtractor())
        }
        return context
    }

    /// Starts a run's span. The task follows the run until its last event.
    func follow(_ record: RunRecord, _ events: AsyncStream<CrawlEvent>) -> Task<Void, Never> {
        let run: any Span = tracer.startSpan("run", context: context(record.traceparent), ofKind: .internal)
        runs.withLock { $0[record.id] = run.context }
        run.updateAttributes { attributes in
            attributes["mocra.run"] = record.id
            attributes["mocra.modules"] = record.modules.joined(separator: "+")
            if !record.account.isEmpty { attributes["mocra.account"] = record.account }
        }
        return Task.detached { [self] in
            var pages: [CrawlEvent.Page: any Span] = [:]
            for await event in events { take(event, run, &pages) }
            for span in pages.values { span.end() }
            runs.withLock { $0[record.id] = nil }
            run.end()
        }
    }

    private func take(
        _ event: CrawlEvent, _ run: any Span, _ pages: inout [CrawlEvent.Page: any Span]
    ) {
        switch event {
        case .request(let page):
            guard pages.count < Self.pagesMax, sampler.samples(page) else { return }
            let span: any Span = tracer.startSpan("fetch", context: run.context, ofKind: .client)
            span.updateAttributes { attributes in
                attributes.describe(page)
                attributes["http.request.method"] = page.method
                attributes["server.port"] = Int(page.url.effectivePort)
            }
            pages.updateValue(span, forKey: page)?.end()
        case .response(let page, let status, let bytes, _):
            guard let span = pages.removeValue(forKey: page) else { return }
            span.updateAttributes { attributes in
                attributes["http.response.status_code"] = status
                attributes["http.response.body.size"] = bytes
            }
            if status >= 400 { span.setStatus(SpanStatus(code: .error)) }
            span.end()
        case .failure(let page, let kind, let message):
            guard let span = pages.removeValue(forKey: page) else { return }
            span.updateAttributes { $0["error.type"] = kind.rawValue }
            span.setStatus(SpanStatus(code: .error, message: message))
            span.end()
        case .runEnded(let summary):
            run.updateAttributes { attributes in
                attributes["mocra.outcome"] = "\(summary.outcome)"
                attributes["mocra.pages"] = summary.pages
                attributes["mocra.items"] = summary.items
            }
        // The events that would end the open spans may have been dropped.
        case .lost: pages = [:]
        case .runBegan, .items, .node, .suspended, .fieldMissing: break
        }
    }

    private struct FieldExtractor: Extractor {
        func extract(key: String, from carrier: [String: String]) -> String? { carrier[key] }
    }
}

import MocraEngine
import MocraFastPath
import Tracing

/// Decides which operations get a span, and starts those.
struct SpanSampler: Sendable {
    typealias End = @Sendable (_ hasFailed: Bool) -> Void

    let tracer: any Tracer
    let ratio: Double

    func samplesNext() -> Bool { Double.random(in: 0..<1) < ratio }

    /// Whether a page is sampled. It depends only on the URL, so that a sampled page has spans for all its
    /// stages.
    func samples(_ page: CrawlEvent.Page) -> Bool {
        Double(UInt32(truncatingIfNeeded: page.url.hashValue)) < ratio * 0x1p32
    }

    func begin(_ name: String, in context: InstrumentationContext, _ describe: (inout SpanAttributes) -> Void)
        -> End
    {
        let span: any Span = tracer.startSpan(name, context: context, ofKind: .internal)
        span.updateAttributes(describe)
        return { hasFailed in
            if hasFailed { span.setStatus(SpanStatus(code: .error)) }
            span.end()
        }
    }
}

/// The spans that one run's engine makes.
struct RunStages: StageTracer {
    let sampler: SpanSampler
    let run: String
    let context: InstrumentationContext

    func begin(_ stage: TracedStage) -> SpanSampler.End? {
        switch stage {
        case .parse(let page): return begin("parse", page)
        case .commit(let page): return begin("commit", page)
        case .delivery(let sink):
            guard sampler.samplesNext() else { return nil }
            return sampler.begin("sink.commit", in: context) { attributes in
                attributes["mocra.run"] = run
                attributes["mocra.sink"] = sink
            }
        }
    }

    private func begin(_ name: String, _ page: CrawlEvent.Page) -> SpanSampler.End? {
        guard sampler.samples(page) else { return nil }
        return sampler.begin(name, in: context) { attributes in
            attributes["mocra.run"] = run
            attributes.describe(page)
        }
    }
}

extension SpanAttributes {
    /// Sets a page's attributes. The URL has no credentials, and the word REDACTED in place of a query.
    mutating func describe(_ page: CrawlEvent.Page) {
        self["url.full"] = "\(page.url.origin)\(page.url.path)\(page.url.query == nil ? "" : "?REDACTED")"
        self["server.address"] = String(page.url.host)
        self["mocra.module"] = page.module
        self["mocra.node"] = page.node.name
        self["mocra.depth"] = page.depth
    }
}

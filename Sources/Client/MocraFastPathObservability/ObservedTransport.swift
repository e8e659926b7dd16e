public import Logging
public import MocraClient

extension FetchClient {
    /// Returns a client that shares this one's connections, and logs, counts and traces each attempt as
    /// ``ObservedFetcher`` does. A redirect or a retry is another attempt.
    ///
    /// A stream's span ends at its head. A later failure of its body is logged and counted.
    public func observed(
        logger: Logger? = nil, metrics: FetchMetrics? = nil, tracing: FetchTracing = .system
    ) -> FetchClient {
        let observer = FetchObserver(logger: logger, metrics: metrics, tracing: tracing)
        return FetchClient(self, transport: ObservedTransport(base: transport, observer: observer))
    }
}

private struct ObservedTransport: FetchTransport {
    let base: any FetchTransport
    let observer: FetchObserver

    func load(_ request: FetchRequest) async throws(FetchError) -> (FetchedResponse, TransferEnding) {
        var request = request
        let span = observer.begin(&request)
        do throws(FetchError) {
            let (response, ending) = try await base.load(request)
            observer.end(span, request, response)
            return (response, ending)
        } catch {
            observer.fail(span, request, error)
            throw error
        }
    }

    func open(_ request: FetchRequest) async throws(FetchError) -> OpenedResponse {
        var request = request
        let span = observer.begin(&request)
        do throws(FetchError) {
            var opened = try await base.open(request)
            observer.end(span, request, opened.head)
            opened.source = Source(
                base: opened.source, observer: observer,
                request: FetchRequest(request.url, method: request.method))
            return opened
        } catch {
            observer.fail(span, request, error)
            throw error
        }
    }

    func shutdown() async { await base.shutdown() }

    var addressPolicy: AddressPolicy { base.addressPolicy }

    private struct Source: BodySource {
        let base: any BodySource
        let observer: FetchObserver
        let request: FetchRequest

        func next() async throws(FetchError) -> [UInt8]? {
            do {
                return try await base.next()
            } catch {
                observer.fail(nil, request, error)
                throw error
            }
        }

        var ending: TransferEnding { base.ending }

        func cancel() { base.cancel() }
    }
}

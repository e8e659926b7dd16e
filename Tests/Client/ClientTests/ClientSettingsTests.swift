import MocraClient
import TestSupport
import Testing

@Suite("Client: each setting changed alone", .timeLimit(.minutes(5)))
struct ClientSettingsTests {
    private typealias Settings = FetchClient.Configuration

    private func changes<Value>(_ fields: [WritableKeyPath<Settings, Value>], _ values: [Value])
        -> [(inout Settings) -> Void]
    {
        fields.flatMap { field in values.map { value in { $0[keyPath: field] = value } } }
    }

    @Test("an extreme setting gives a response or a FetchError, and never traps")
    func extremes() async throws {
        let origin = try ScriptedOrigin { _ in .response(503, body: [1, 2]) }
        let counts = [-1, 0, 1, Int.max]
        let times = [Duration.seconds(-1), .zero, .nanoseconds(1), .seconds(Int64.max)]
        var all = changes(
            [
                \.loops, \.bodyBytesMax, \.redirects.hopsMax, \.retry.retriesMax, \.retryBudget.windowMs,
                \.network.timeoutMs, \.network.connectTimeoutMs, \.network.firstByteTimeoutMs,
                \.network.idleTimeoutMs, \.network.poolSize, \.network.poolPerHost, \.network.poolIdleMs,
                \.network.poolMaxAgeMs, \.network.http2StreamsPerConnection, \.network.maxResponseSizeBytes,
                \.network.maxHeaderSizeBytes, \.network.maxDecompressionRatio, \.network.dnsCacheMax,
                \.network.dnsTimeoutMs, \.network.dnsTries, \.network.receiveBuffers,
            ], counts)
        all += changes(
            [\.network.minRateBytesPerS, \.network.tcpKeepAliveMs, \.network.dnsNegativeCacheMs],
            counts.map(Optional.some))
        all += changes([\.timeout], times)
        all += changes([\.firstByteTimeout, \.streamIdleTimeout], times.map(Optional.some))
        all += changes([\.retryBudget.ratio, \.retryBudget.perSecondMin], [-1, 0, .infinity, .nan])
        var responses = 0
        for change in all {
            do {
                let client = try makeClient(change)
                if (try? await client.get(origin.url()))?.status == 503 { responses += 1 }
                await client.shutdown()
            } catch let error as FetchError {
                #expect(error.kind == .config, "\(error)")
            }
        }
        #expect(responses >= 25)
    }
}

// All clients parse the URL for each request, as AsyncHTTPClient does.
import MocraClient
import Workload

let workload = Workload()
var configuration = FetchClient.Configuration.internalServices
configuration.network.caFile = workload.caFile
configuration.network.poolPerHost = workload.tasks
configuration.network.http2 = workload.isHTTP2

if workload.client == "Fetcher" {
    let fetcher = try Fetcher(configuration.network)
    try await workload.measure { [workload] in
        let response = try await fetcher.response(for: FetchRequest(WebURL(workload.url)))
        return .init(status: response.status, bytes: response.body.count, isHTTP2: response.isHTTP2)
    }
    await fetcher.shutdown()
} else {
    if workload.client == "OriginLimiter" {
        // Limits that are never reached.
        let concurrency = ConcurrencyLimitMachine.Configuration(limitMin: workload.tasks)
        configuration.middleware = [OriginLimiter(perSecond: 1e9, burst: 1_000, concurrency: concurrency)]
    }
    let client =
        workload.client == "Portable"
        ? try FetchClient(configuration, transport: PortableTransport(configuration))
        : try FetchClient(configuration)
    try await workload.measure { [workload] in
        let response = try await client.get(workload.url)
        return .init(status: response.status, bytes: response.body.count, isHTTP2: response.isHTTP2)
    }
    await client.shutdown()
}

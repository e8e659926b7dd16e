import AsyncHTTPClient
import NIOSSL
import Workload

let workload = Workload()
var tls = TLSConfiguration.makeClientConfiguration()
tls.trustRoots = .file(workload.caFile)
var configuration = HTTPClient.Configuration()
configuration.tlsConfiguration = tls
configuration.connectionPool.concurrentHTTP1ConnectionsPerHostSoftLimit = workload.tasks
configuration.httpVersion = workload.isHTTP2 ? .automatic : .http1Only

let client = HTTPClient(eventLoopGroupProvider: .singleton, configuration: configuration)
try await workload.measure { [client, workload] in
    let response = try await client.execute(HTTPClientRequest(url: workload.url), timeout: .seconds(30))
    let body = try await response.body.collect(upTo: 10 << 20)
    return .init(
        status: Int(response.status.code), bytes: body.readableBytes, isHTTP2: response.version.major == 2)
}
try await client.shutdown()

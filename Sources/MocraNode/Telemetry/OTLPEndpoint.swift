// Resolves a collector's URL and headers. Source: the OpenTelemetry Protocol Exporter specification.

import Foundation
import MocraFastPath

/// Where traces are posted.
struct OTLPEndpoint: Sendable {
    private static let tracesPath = "/v1/traces"

    let url: WebURL
    let headers: [HeaderField]

    /// Errors: `configuration`. They never quote a value, since both settings can hold credentials.
    init(_ endpoint: String, environment: [String: String] = ProcessInfo.processInfo.environment)
        throws(NodeError)
    {
        guard let url = try? Self.url(endpoint, environment) else {
            throw .configuration("telemetry.otlp_endpoint: not a valid http or https URL")
        }
        guard url.port != 4_317 else {
            throw .configuration("telemetry.otlp_endpoint: 4317 is the gRPC port; use 4318 for OTLP/HTTP")
        }
        self.url = url
        headers = try Self.headers(environment) + [HeaderField("Content-Type", "application/json")]
    }

    /// The traces variable is a complete URL and the general one a base URL. The configuration key is a base
    /// URL only if it has no path.
    private static func url(_ endpoint: String, _ environment: [String: String]) throws -> WebURL {
        let given = try WebURL(endpoint)
        if endpoint == environment["OTEL_EXPORTER_OTLP_TRACES_ENDPOINT"] { return given }
        let isBase = endpoint == environment["OTEL_EXPORTER_OTLP_ENDPOINT"] || given.path == "/"
        let path = given.path.dropLast(given.path.hasSuffix("/") ? 1 : 0)
        guard isBase, !path.hasSuffix(tracesPath) else { return given }
        return try WebURL("\(given.origin)\(path)\(tracesPath)\(given.query.map { "?\($0)" } ?? "")")
    }

    private static func headers(_ environment: [String: String]) throws(NodeError) -> [HeaderField] {
        let variables = ["OTEL_EXPORTER_OTLP_TRACES_HEADERS", "OTEL_EXPORTER_OTLP_HEADERS"]
        guard let variable = variables.first(where: { environment[$0]?.isEmpty == false }) else { return [] }
        var headers: [HeaderField] = []
        for (number, pair) in zip(1..., environment[variable, default: ""].split(separator: ",")) {
            let parts = pair.split(separator: "=", maxSplits: 1, omittingEmptySubsequences: false)
                .map { $0.trimmingCharacters(in: .whitespacesAndNewlines) }
            if parts == [""] { continue }
            guard parts.count == 2, !parts[0].contains(":"),
                let field = try? HeaderField(
                    line: "\(parts[0]):\(parts[1].removingPercentEncoding ?? parts[1])")
            else {
                throw .configuration("\(variable): entry \(number) is invalid; use name=value,name=value")
            }
            if field.name.lowercased() != "content-type" { headers.append(field) }
        }
        return headers
    }
}

// Resolves a collector's URL and headers. Source: the OpenTelemetry Protocol Exporter specification.

import Foundation
import MocraFastPath

/// Where traces are posted.
struct OTLPEndpoint: Sendable {
    private static let tracesPath = "/v1/traces"

    let url: WebURL
    let headers: [HeaderField]
    /// The attributes of `OTEL_RESOURCE_ATTRIBUTES`.
    let resource: [String: String]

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
        // The resource specification discards an invalid variable, which other programs may share.
        resource = Dictionary((try? Self.pairs(in: "OTEL_RESOURCE_ATTRIBUTES", environment)) ?? []) { $1 }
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
        for (number, (name, value)) in zip(1..., try pairs(in: variable, environment)) {
            guard !name.contains(":"), let field = try? HeaderField(line: "\(name):\(value)") else {
                throw invalid(number, of: variable)
            }
            if field.name.lowercased() != "content-type" { headers.append(field) }
        }
        return headers
    }

    /// Reads `name=value,name=value`, with percent-encoded values.
    private static func pairs(in variable: String, _ environment: [String: String]) throws(NodeError)
        -> [(String, String)]
    {
        var pairs: [(String, String)] = []
        for pair in environment[variable, default: ""].split(separator: ",") {
            let parts = pair.split(separator: "=", maxSplits: 1, omittingEmptySubsequences: false)
                .map { $0.trimmingCharacters(in: .whitespacesAndNewlines) }
            if parts == [""] { continue }
            guard parts.count == 2, !parts[0].isEmpty else { throw invalid(pairs.count + 1, of: variable) }
            pairs.append((parts[0], PercentEncoding.decoded(exactly: parts[1].utf8) ?? parts[1]))
        }
        return pairs
    }

    private static func invalid(_ number: Int, of variable: String) -> NodeError {
        .configuration("\(variable): entry \(number) is invalid; use name=value,name=value")
    }
}

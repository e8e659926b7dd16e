import HTTPTypes
import MocraEngine

/// Generates the OpenAPI document from the route table.
///
/// Source: OpenAPI Specification 3.1.0.
enum APIDescription {
    static func json(_ routes: [APIRoute]) -> [UInt8] {
        var writer = JSONWriter(capacity: 16_384)
        writer.beginObject()
        writer.field("openapi", "3.1.0")
        writer.key("info")
        writer.beginObject()
        writer.field("title", "mocra node")
        writer.field("version", Engine.version)
        writer.endObject()
        writer.key("paths")
        writer.beginObject()
        var patterns: [String] = []
        for route in routes where !patterns.contains(route.pattern) { patterns.append(route.pattern) }
        for pattern in patterns {
            writer.key(pattern)
            writer.beginObject()
            for route in routes where route.pattern == pattern {
                writer.key(route.method.rawValue.lowercased())
                write(route, to: &writer)
            }
            writer.endObject()
        }
        writer.endObject()
        writeComponents(to: &writer)
        writer.endObject()
        return writer.bytes
    }

    private static func write(_ route: APIRoute, to writer: inout JSONWriter) {
        writer.beginObject()
        defer { writer.endObject() }
        writer.field("summary", route.text)
        writer.field("x-account-scope", route.scope.rawValue)
        if route.access != .everybody {
            writer.key("security")
            writer.beginArray()
            for name in ["bearer", "header"] {
                writer.beginObject()
                writer.field(name, [])
                writer.endObject()
            }
            writer.endArray()
        }
        if !route.places.isEmpty || !route.parameters.isEmpty || !route.headers.isEmpty {
            writer.key("parameters")
            writer.beginArray()
            for name in route.places { parameter(name, "path", .string, "", isRequired: true, to: &writer) }
            for (place, all) in [("query", route.parameters), ("header", route.headers)] {
                for own in all {
                    parameter(own.name, place, own.schema, own.text, isRequired: own.isRequired, to: &writer)
                }
            }
            writer.endArray()
        }
        if let body = route.body {
            writer.key("requestBody")
            writer.beginObject()
            if body.isRequired { writer.field("required", true) }
            content("application/json", body, to: &writer)
            writer.endObject()
        }
        writer.key("responses")
        writer.beginObject()
        writer.key("\(route.answers.0)")
        writer.beginObject()
        writer.field("description", "Success.")
        content(route.type, route.answers.1, to: &writer)
        writer.endObject()
        let fault = route.isScrapeAPI ? ScrapeSchemas.fault : Self.fault
        for (status, text) in faults(of: route) {
            writer.key("\(status)")
            writer.beginObject()
            writer.field("description", text)
            content(
                "application/json", status == 503 && route.isProbe ? route.answers.1 : fault, to: &writer
            )
            writer.endObject()
        }
        writer.endObject()
    }

    private static let fault = APISchema.object([
        .init("error", .object([.init("code", .string), .init("message", .string), .init("hint", .string)]))
    ])

    /// A route's error statuses: its own, and those that its access level and body imply.
    private static func faults(of route: APIRoute) -> [(Int, String)] {
        var faults = route.others
        func add(_ status: Int, _ text: String) {
            if !faults.contains(where: { $0.0 == status }) { faults.append((status, text)) }
        }
        add(400, "Invalid request.")
        if route.access != .everybody {
            add(401, "The API key is missing or invalid.")
            add(403, "The API key lacks permission, or the node has no API keys.")
            add(503, "The node is stopping, or cannot read or write its disk.")
        }
        if route.body != nil {
            add(408, "The body did not arrive in time.")
            add(413, "The body is over 1 MiB.")
            add(415, "Content-Type is not application/json.")
        }
        add(429, "Too many requests; see Retry-After.")
        add(500, "Internal error; see the node's log.")
        return faults.sorted { $0.0 < $1.0 }
    }

    private static func parameter(
        _ name: String, _ place: String, _ schema: APISchema, _ text: String, isRequired: Bool,
        to writer: inout JSONWriter
    ) {
        writer.beginObject()
        writer.field("name", name)
        writer.field("in", place)
        if isRequired { writer.field("required", true) }
        if !text.isEmpty { writer.field("description", text) }
        writer.key("schema")
        schema.write(to: &writer)
        writer.endObject()
    }

    private static func content(_ type: String, _ schema: APISchema?, to writer: inout JSONWriter) {
        writer.key("content")
        writer.beginObject()
        writer.key(type)
        writer.beginObject()
        if let schema {
            writer.key("schema")
            schema.write(to: &writer)
        }
        writer.endObject()
        writer.endObject()
    }

    private static func writeComponents(to writer: inout JSONWriter) {
        writer.key("components")
        writer.beginObject()
        writer.key("securitySchemes")
        writer.beginObject()
        writer.key("bearer")
        writer.beginObject()
        writer.field("type", "http")
        writer.field("scheme", "bearer")
        writer.endObject()
        writer.key("header")
        writer.beginObject()
        writer.field("type", "apiKey")
        writer.field("in", "header")
        writer.field("name", "x-api-key")
        writer.endObject()
        writer.endObject()
        writer.endObject()
    }
}

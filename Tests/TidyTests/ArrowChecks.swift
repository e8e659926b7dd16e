// Rules for Swift imports, C includes and io_uring calls. Dependencies point downwards only, in the order of
// docs/ARCHITECTURE.md.

/// An import rule: among the files under `within`, only those under `only` may import `module`.
struct ImportRule {
    /// A module's name; with a star at its end, every module whose name starts so.
    let module: String
    let within: [String]
    let only: [String]

    func covers(_ name: String) -> Bool {
        module.hasSuffix("*") ? name.hasPrefix(module.dropLast()) : name == module
    }
}

enum ArrowChecks {
    static let rule = "arrow"

    private static let observing = ["Sources/Client/MocraFastPathObservability"]
    private static let client = ["", "Foundation", "Lifecycle", "NIO"].map {
        "Sources/Client/MocraClient" + $0
    }
    private static let portableTransport = "Sources/Client/MocraClient/Transports/Portable"
    private static let aboveCluster = [
        "Sources/Cluster/MocraNode", "Sources/Commands/mocra", "Sources/mocra-bench",
    ]
    private static let commands = ["Sources/Commands/mocra", "Sources/Commands/mocra-mini"]
    private static let aboveEngine =
        [
            "Sources/Cluster/MocraCluster", "Sources/Storage/MocraBackup",
            "Sources/Commands/MocraCrawlCommand", "Sources/Workers/MocraWorkers",
        ]
        + aboveCluster
    private static let besideEngine = [
        "Sources/Cluster/MocraBrokers", "Sources/Workers/MocraBrowser", "Sources/Outputs/MocraConnectors",
    ]
    /// The engine and its layers, lowest first. Each may import only those before it.
    private static let layers = [
        "Model/MocraSupport", "Storage/MocraStore", "Parsing/MocraExtraction", "Model/MocraModel",
        "Outputs/MocraSinks", "Model/MocraConfiguration", "MocraEngine",
    ]

    /// Everything above a layer may import it.
    private static let layerImports: [ImportRule] = layers.dropLast().enumerated().map { index, layer in
        let higher = layers[(index + 1)...].map { "Sources/" + $0 }
        return ImportRule(
            module: String(layer.split(separator: "/")[1]), within: ["Sources"],
            only: higher + besideEngine + aboveEngine)
    }

    /// Each module, and the only folders that may import it. `TestSupport` and the tests of a layer may reach
    /// what that layer reaches.
    static let imports: [ImportRule] = [
        ImportRule(
            module: "CMocraIO", within: ["Sources", "Tests"],
            only: ["Sources/MocraFastPath/IO", "Tests/CMocraIOTests", "Tests/MocraEngineTests/Pacing"]),
        ImportRule(
            module: "CXXHash", within: ["Sources", "Tests"], only: ["Sources/MocraFastPath/URL"]),
        ImportRule(
            module: "CPSL", within: ["Sources", "Tests"], only: ["Sources/MocraFastPath/URL"]),
        ImportRule(
            module: "CMocraHTML", within: ["Sources", "Tests"],
            only: [
                "Sources/Parsing/MocraContent", "Tests/Fuzz", "Sources/Parsing/MocraExtraction",
                "Tests/Parsing/CMocraHTMLTests",
                "Tests/Parsing/CMocraContentTests",
                "Tests/Parsing/MocraExtractionTests", "Sources/Parsing/MocraXPath",
            ]),
        ImportRule(
            module: "CMocraContent", within: ["Sources", "Tests"], only: ["Sources/Parsing/MocraContent"]),
        ImportRule(module: "MocraContent", within: ["Sources"], only: ["Sources/Parsing/MocraExtraction"]),
        ImportRule(
            module: "CMocraOS", within: ["Sources", "Tests"],
            only: [
                "Sources/Parsing/MocraExtraction/Content", "Sources/Outputs/MocraSinks/Files",
                "Sources/Commands/MocraCrawlCommand",
            ]),
        ImportRule(
            module: "CMocraJSON", within: ["Sources", "Tests"],
            only: [
                "Sources/Parsing/MocraContent", "Sources/Parsing/MocraExtraction",
                "Sources/Parsing/MocraJSON",
                "Tests/Parsing/CMocraJSONTests",
            ]),
        ImportRule(
            module: "CPCRE2", within: ["Sources", "Tests"], only: ["Sources/Parsing/MocraExtraction"]),
        ImportRule(
            module: "MocraXPath", within: ["Sources", "Tests"], only: ["Sources/Parsing/MocraExtraction"]),
        ImportRule(module: "CRocksDB", within: ["Sources", "Tests"], only: ["Sources/Storage/MocraStore"]),
        ImportRule(
            module: "CLibPQ", within: ["Sources", "Tests"], only: ["Sources/Outputs/MocraSinks/Postgres"]),
        ImportRule(
            module: "CLibArchive", within: ["Sources", "Tests"],
            only: ["Sources/Storage/MocraBackup", "Sources/Commands/MocraCrawlCommand/Archives"]),
        ImportRule(
            module: "CMocraDashboard", within: ["Sources", "Tests"],
            only: ["Sources/Cluster/MocraNode/Dashboard"]),
        ImportRule(module: "CLibURing", within: ["Sources", "Tests"], only: []),
        ImportRule(
            module: "CZlib", within: ["Sources", "Tests"],
            only: ["Sources/MocraFastPath/Envelope", "Sources/Commands/MocraDemoSite/Core"]),
        ImportRule(
            module: "CTimeZone", within: ["Sources", "Tests"], only: ["Sources/Model/MocraConfiguration/Cron"]
        ),
        ImportRule(module: "CBrotli", within: ["Sources", "Tests"], only: ["Sources/mocra-bench/Capacity"]),
        ImportRule(
            module: "CZstd", within: ["Sources", "Tests"],
            only: ["Sources/MocraFastPath/Envelope", "Sources/Outputs/MocraParquet/Bytes"]),
        ImportRule(
            module: "CDeflate", within: ["Sources", "Tests"], only: ["Sources/MocraFastPath/Envelope"]),
        ImportRule(
            module: "COpenSSL", within: ["Sources"],
            only: [
                "Sources/MocraFastPath/Envelope", "Sources/Cluster/MocraCluster/Raft",
                "Sources/Cluster/MocraCluster/Shards",
                "Sources/Cluster/MocraCluster/TLS", "Sources/Outputs/MocraConnectors",
                "Sources/MocraEngine/Stages/Identity",
            ]),
        ImportRule(module: "CCares", within: ["Sources", "Tests"], only: []),
        ImportRule(module: "CAllocationCount", within: ["Sources"], only: ["Sources/mocra-bench"]),
        ImportRule(
            module: "NIO*", within: ["Sources"],
            only: [
                "Sources/Commands/MocraDemoSite", "Sources/Cluster/MocraNode",
                "Sources/Cluster/MocraCluster/Raft",
                "Sources/Cluster/MocraCluster/TLS", "Sources/Client/MocraClientNIO", portableTransport,
            ]),
        ImportRule(module: "AsyncHTTPClient", within: ["Sources", "Tests"], only: [portableTransport]),
        ImportRule(module: "CRdKafka", within: ["Sources"], only: ["Sources/Cluster/MocraBrokers/Kafka"]),
        ImportRule(module: "CNats", within: ["Sources"], only: ["Sources/Cluster/MocraBrokers/NATS"]),
        ImportRule(module: "MocraRaft", within: ["Sources"], only: aboveEngine),
        ImportRule(module: "MocraCluster", within: ["Sources"], only: aboveCluster),
        ImportRule(
            module: "HummingbirdCore", within: ["Sources", "Tests"], only: ["Sources/Cluster/MocraNode"]),
        ImportRule(
            module: "NIO*", within: ["Tests"],
            only: [
                "Tests/Commands/MocraDemoSiteTests", "Tests/Commands/IntegrationTests",
                "Tests/Support/TestSupport",
                "Tests/Cluster/MocraClusterTests", "Tests/Client/ClientAdapterTests",
            ]),
        ImportRule(
            module: "ArgumentParser", within: ["Sources", "Tests"],
            only: commands + ["Sources/mocra-bench", "Sources/Commands/MocraCrawlCommand"]),
        ImportRule(module: "MocraCore", within: ["Sources"], only: ["Sources/MocraEngine"]),
        ImportRule(module: "MocraEngine", within: ["Sources"], only: aboveEngine),
        ImportRule(module: "MocraNode", within: ["Sources"], only: ["Sources/Commands/mocra"]),
        ImportRule(module: "MocraBrokers", within: ["Sources"], only: aboveEngine),
        ImportRule(module: "MocraBrowser", within: ["Sources"], only: ["Sources/Commands/mocra"]),
        ImportRule(module: "MocraConnectors", within: ["Sources"], only: ["Sources/Commands/mocra"]),
        ImportRule(
            module: "MocraParquet", within: ["Sources"], only: ["Sources/Outputs/MocraConnectors/Parquet"]),
        ImportRule(module: "CMocraWARC", within: ["Sources"], only: ["Sources/Outputs/MocraSinks"]),
        ImportRule(
            module: "CMocraClients", within: ["Sources"], only: ["Sources/Outputs/MocraConnectors/Servers"]),
        ImportRule(module: "MocraBackup", within: ["Sources"], only: aboveCluster),
        ImportRule(
            module: "MocraWorkers", within: ["Sources"],
            only: commands + ["Sources/Commands/MocraCrawlCommand"]),
        ImportRule(module: "MocraCrawlCommand", within: ["Sources"], only: commands),
        ImportRule(
            module: "MocraDemoSite", within: ["Sources"], only: ["Sources/Commands/MocraCrawlCommand"]),
        ImportRule(
            module: "MocraFastPath", within: ["Sources"],
            only: observing + ["Sources/Client/MocraFastPathTesting"] + besideEngine
                + layers.map { "Sources/" + $0 }
                + aboveEngine + client + ["Sources/Client/MocraHTTPRules"]),
        ImportRule(
            module: "MocraHTTP", within: ["Sources"], only: ["Sources/MocraFastPath", "Sources/Client"]),
        ImportRule(module: "MocraSuffixList", within: ["Sources"], only: ["Sources/Client/MocraHTTPRules"]),
        ImportRule(
            module: "MocraHTTPRules", within: ["Sources"],
            only: ["Sources/Client/MocraClient", "Sources/Model/MocraSupport"]),
        ImportRule(
            module: "MocraClient", within: ["Sources"],
            only: client + observing + ["Sources/Client/MocraFastPathTesting"]),
        ImportRule(
            module: "Foundation*", within: ["Sources/Client/MocraClient", "Sources/Client/MocraHTTPRules"],
            only: []),
        // Libraries that an embedding service may also use. The fast path imports only HTTPTypes.
        ImportRule(
            module: "HTTPTypes", within: ["Sources"],
            only: [
                "Sources/MocraFastPath/IO", "Sources/Client/MocraHTTP/Fetch", "Sources/Client/MocraClient",
                "Sources/Cluster/MocraNode",
            ]),
        ImportRule(module: "Logging", within: ["Sources"], only: observing + aboveEngine),
        ImportRule(module: "CoreMetrics", within: ["Sources"], only: observing),
        ImportRule(
            module: "Tracing", within: ["Sources"],
            only: observing + ["Sources/Cluster/MocraNode/Telemetry"]),
        ImportRule(module: "MocraFastPathTesting", within: ["Sources"], only: []),
        // Higher layers get MocraMessaging through the fast path.
        ImportRule(
            module: "MocraMessaging", within: ["Sources"],
            only: [
                "Sources/MocraFastPath", "Sources/Client/MocraHTTP",
                "Sources/Messaging/MocraMessagingFoundation",
            ]),
        ImportRule(module: "MocraMessagingFoundation", within: ["Sources"], only: []),
        ImportRule(module: "Foundation*", within: ["Sources/Messaging/MocraMessaging"], only: []),
        ImportRule(module: "C*", within: ["Sources/Messaging/MocraMessaging"], only: []),
    ]

    /// Each header of a system library, and the only C files that may include it.
    static let includes: [(header: String, only: [String])] = [
        ("liburing", ["Sources/CMocraIO/drivers/ring.c", "Sources/System/CLibURing/shim.h"]),
        ("linux/io_uring", ["Sources/CMocraIO/drivers/ring.c"]),
        (
            "openssl/",
            [
                "Sources/CMocraIO/tls/tls.c", "Sources/CMocraIO/tls/tls_context.c",
                "Sources/CMocraIO/tls/tls_chains.c", "Sources/CMocraIO/tls/tls_files.c",
                "Sources/CMocraIO/tls/tls_library.c", "Sources/CMocraIO/tls/tls_roots.c",
                "Sources/CMocraIO/tls/tls_certificate.c", "Sources/CMocraIO/support/base64.c",
                "Sources/CMocraIO/tls/tls_private.h", "Sources/System/COpenSSL/shim.h",
                "Sources/Outputs/CMocraClients/client_tls.c", "Sources/Outputs/CMocraClients/client_tls.h",
                "Sources/Storage/CMocraCipher/cipher.c", "Sources/Storage/CMocraStoreCipher/key_stream.cpp",
                "Tests/Support/CTLSPeer/tls_peer.c", "Sources/Outputs/CMocraWARC/digests.c",
                "Tests/Fuzz/warc_fuzzer.c",
            ]
        ),
        ("ares", ["Sources/CMocraIO/dns/dns_query.c", "Sources/System/CCares/shim.h"]),
        (
            "nghttp2",
            ["Sources/CMocraIO/http2/http2.h", "Sources/System/CNghttp2/shim.h", "perf/peers/raft_client.c"]
        ),
        (
            "zlib",
            [
                "Sources/CMocraIO/decoding/decode_zlib.c", "Sources/System/CZlib/shim.h",
                "Tests/Fuzz/decode_fuzzer.c", "Sources/Outputs/CMocraWARC/members.c",
                "Tests/Fuzz/warc_fuzzer.c",
            ]
        ),
        ("brotli/", ["Sources/CMocraIO/decoding/decode_brotli.c", "Sources/System/CBrotli/shim.h"]),
        (
            "zstd",
            [
                "Sources/CMocraIO/decoding/decode_zstd.c",
                "Sources/System/CZstd/shim.h",
            ]
        ),
        (
            "libdeflate",
            [
                "Sources/CMocraIO/decoding/decode_deflate.c", "Sources/System/CDeflate/shim.h",
                "Tests/Fuzz/decode_fuzzer.c", "Sources/Outputs/CMocraWARC/members.c",
            ]
        ),
        ("cctz/", ["Sources/Model/CTimeZone/time_zone.cpp"]),
        ("xxhash", ["Sources/System/CXXHash/shim.h"]),
        ("libpsl", ["Sources/System/CPSL/shim.h"]),
        ("pcre2", ["Sources/System/CPCRE2/shim.h"]),
        ("libxml/", ["perf/peers/libxml_links.c"]),
        ("libpq", ["Sources/System/CLibPQ/shim.h"]),
        ("archive", ["Sources/System/CLibArchive/shim.h"]),
    ]

    static func check(_ source: SourceText) -> [Violation] {
        switch source.language {
        case .swift: swiftImports(source)
        case .c: cIncludes(source) + ringCalls(source)
        case .script: []
        }
    }

    static func swiftImports(_ source: SourceText) -> [Violation] {
        source.violations(rule, in: source.code) { line in
            guard let module = importedModule(line) else { return nil }
            for rule in imports + layerImports where rule.covers(module) {
                guard rule.within.contains(where: source.isIn), !rule.only.contains(where: source.isIn) else {
                    continue
                }
                let places = rule.only.isEmpty ? "no Swift file" : rule.only.joined(separator: ", ")
                return "\(module) is for \(places)"
            }
            return nil
        }
    }

    /// The module of an import line, with or without attributes, access level and kind; nil for other lines.
    static func importedModule(_ line: String) -> String? {
        let kinds: Set = [
            "struct", "class", "enum", "protocol", "typealias", "func", "let", "var", "actor", "macro",
        ]
        let names = line.identifiers.map(\.name)
        guard let at = names.firstIndex(of: "import"), at + 1 < names.count else { return nil }
        let prefixes: Set = [
            "public", "package", "internal", "fileprivate", "private", "testable", "preconcurrency",
            "_implementationOnly", "_exported", "_spi", "unsafe", "safe",
        ]
        let isImport = names[..<at].allSatisfy { prefixes.contains($0) } || line.trimmed.hasPrefix("@")
        guard isImport else { return nil }
        let first = names[at + 1]
        return kinds.contains(first) && at + 2 < names.count ? names[at + 2] : first
    }

    static func cIncludes(_ source: SourceText) -> [Violation] {
        source.violations(rule, in: source.lines) { line in
            guard let header = includedHeader(line) else { return nil }
            for (name, only) in includes where header.hasPrefix(name) && !only.contains(source.path) {
                return "<\(header)> is for \(only.joined(separator: ", "))"
            }
            return nil
        }
    }

    static func includedHeader(_ line: String) -> String? {
        let text = line.trimmed
        guard text.hasPrefix("#") else { return nil }
        let rest = String(text.dropFirst()).trimmed
        guard rest.hasPrefix("include"), let open = rest.firstIndex(where: { $0 == "<" || $0 == "\"" }) else {
            return nil
        }
        return String(rest[rest.index(after: open)...].prefix { $0 != ">" && $0 != "\"" })
    }

    static func ringCalls(_ source: SourceText) -> [Violation] {
        guard source.path != "Sources/CMocraIO/drivers/ring.c" else { return [] }
        return source.violations(rule, in: source.code) { line in
            line.identifiers.contains { $0.name.hasPrefix("io_uring_") || $0.name.hasPrefix("IORING_") }
                ? "io_uring's calls and constants are for Sources/CMocraIO/drivers/ring.c" : nil
        }
    }
}

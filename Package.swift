// swift-tools-version: 6.2
// One target per layer. Dependencies point downwards only, which Tests/TidyTests checks.
// tidy: longer than 600 lines because SwiftPM cannot split a manifest
import CompilerPluginSupport
import PackageDescription

var swiftSettings: [SwiftSetting] = [
    .enableUpcomingFeature("ExistentialAny"),
    .enableUpcomingFeature("MemberImportVisibility"),
    .enableUpcomingFeature("InternalImportsByDefault"),
    .enableUpcomingFeature("NonisolatedNonsendingByDefault"),
    .enableExperimentalFeature("Lifetimes"),
    .strictMemorySafety(),
    // In Swift 6.3.1 this pass deletes the hop back to the caller's actor from an async function that it has
    // specialized, or that ends by throwing. The caller then uses its state on the wrong thread. Only a
    // setting here also reaches an embedder's build.
    // tidy: allow unsafe flags because every SwiftPM that can read this manifest accepts them in a dependency
    .unsafeFlags(["-Xllvm", "-sil-disable-pass=optimize-hop-to-executor"]),
    // Debug builds, and so all tests, keep the run-time checks for overlapping access.
    // tidy: allow unsafe flags because SwiftPM accepts them, as above
    .unsafeFlags(["-enforce-exclusivity=unchecked"], .when(configuration: .release)),
]

// glibc checks the sizes of buffers only in optimized code. Some compilers define the macro themselves.
let fortified = ["-U_FORTIFY_SOURCE", "-D_FORTIFY_SOURCE=2"]
var cSettings: [CSetting] = [
    .define("_GNU_SOURCE"),
    .enableWarning("all"),
    .enableWarning("extra"),
    // tidy: allow unsafe flags because SwiftPM accepts them, as above
    .unsafeFlags(["-fstack-protector-strong"]),
    // tidy: allow unsafe flags because SwiftPM accepts them, as above
    .unsafeFlags(fortified, .when(configuration: .release)),
]

// Only CI sets this: a newer compiler or library must not break a user's build with a new warning.
if Context.environment["MOCRA_WARNINGS_AS_ERRORS"] == "1" {
    swiftSettings.append(.treatAllWarnings(as: .error))
    cSettings.append(.treatAllWarnings(as: .error))
}

// The C code that handles every byte is optimized in debug builds too, unless a debugger needs it as written.
var hotCSettings = cSettings
if Context.environment["MOCRA_DEBUG_INFO"] == nil {
    // tidy: allow unsafe flags because SwiftPM accepts them, as above
    hotCSettings.append(.unsafeFlags(["-O2"] + fortified, .when(configuration: .debug)))
}

// The same for Swift code that visits every node of a page.
var hotSwiftSettings = swiftSettings
if Context.environment["MOCRA_DEBUG_INFO"] == nil {
    // tidy: allow unsafe flags because SwiftPM accepts them, as above
    hotSwiftSettings.append(.unsafeFlags(["-O"], .when(configuration: .debug)))
}

func systemLibrary(_ name: String, pkgConfig: String?, apt: String) -> Target {
    .systemLibrary(name: name, path: "Sources/System/\(name)", pkgConfig: pkgConfig, providers: [.apt([apt])])
}

var deque: Target.Dependency { .product(name: "DequeModule", package: "swift-collections") }
var heap: Target.Dependency { .product(name: "HeapModule", package: "swift-collections") }
var logging: Target.Dependency { .product(name: "Logging", package: "swift-log") }
var httpTypes: Target.Dependency { .product(name: "HTTPTypes", package: "swift-http-types") }
var lifecycle: Target.Dependency { .product(name: "ServiceLifecycle", package: "swift-service-lifecycle") }
var argumentParser: Target.Dependency { .product(name: "ArgumentParser", package: "swift-argument-parser") }
func nio(_ name: String) -> Target.Dependency { .product(name: name, package: "swift-nio") }

/// The fast path, for the targets that also build without it.
var native: Target.Dependency {
    .target(name: "MocraFastPath", condition: .when(platforms: [.linux], traits: ["Client", "Full"]))
}

func portable(_ name: String, of package: String? = nil) -> Target.Dependency {
    guard let package else { return .target(name: name, condition: .when(traits: ["Portable"])) }
    return .product(name: name, package: package, condition: .when(traits: ["Portable"]))
}

// Only Linux has the native transport. Elsewhere the trait Client stands for Portable, so that one
// manifest of a service builds on both.
#if os(Linux)
let (isLinux, defaultTrait) = (true, "Full")
#else
let (isLinux, defaultTrait) = (false, "Client")
#endif

let package = Package(
    name: "mocra",
    // For messaging and the client, which are untested there. Everything else needs Linux.
    platforms: [.macOS(.v26)],
    products: [
        .library(name: "MocraMessaging", targets: ["MocraMessaging"]),
        .library(name: "MocraMessagingFoundation", targets: ["MocraMessagingFoundation"]),
        .library(name: "MocraFastPath", targets: ["MocraFastPath"]),
        .library(name: "MocraFastPathObservability", targets: ["MocraFastPathObservability"]),
        .library(name: "MocraFastPathTesting", targets: ["MocraFastPathTesting"]),
        .library(name: "MocraClient", targets: ["MocraClient"]),
        .library(name: "MocraClientFoundation", targets: ["MocraClientFoundation"]),
        .library(name: "MocraClientLifecycle", targets: ["MocraClientLifecycle"]),
        .library(name: "MocraClientNIO", targets: ["MocraClientNIO"]),
        .library(name: "MocraEngine", targets: ["MocraEngine"]),
        .library(name: "MocraBrowser", targets: ["MocraBrowser"]),
        .library(name: "MocraConnectors", targets: ["MocraConnectors"]),
        .library(name: "MocraNode", targets: ["MocraNode"]),
        .executable(name: "mocra", targets: ["mocra"]),
        .executable(name: "mocra-bench", targets: ["mocra-bench"]),
    ],
    traits: [
        .trait(
            name: "Client", description: "MocraFastPath and MocraClient, without adapters.",
            enabledTraits: isLinux ? [] : ["Portable"]),
        .trait(name: "Portable", description: "MocraClient on AsyncHTTPClient, without system libraries."),
        .trait(name: "Lifecycle", description: "MocraClientLifecycle.", enabledTraits: ["Client"]),
        .trait(name: "NIO", description: "MocraClientNIO.", enabledTraits: ["Client"]),
        .trait(name: "Observability", description: "MocraFastPathObservability.", enabledTraits: ["Client"]),
        // It does not enable the adapters' traits. SwiftPM would pass those to the compiler in a random
        // order, and so compile every module again whenever it plans a build.
        .trait(name: "Full", description: "Every product.", enabledTraits: ["Client"]),
        .trait(name: "Macros", description: "The @MessagePack macro, which needs swift-syntax."),
        .default(enabledTraits: [defaultTrait]),
    ],
    // These bounds are the client's. The node needs the later versions that Hummingbird requires.
    dependencies: [
        .package(url: "https://github.com/apple/swift-argument-parser", from: "1.8.2"),
        .package(url: "https://github.com/apple/swift-collections", from: "1.6.0"),
        .package(url: "https://github.com/apple/swift-distributed-tracing", from: "1.3.0"),
        .package(url: "https://github.com/apple/swift-http-structured-headers", from: "1.7.0"),
        .package(url: "https://github.com/apple/swift-http-types", from: "1.3.0"),
        .package(url: "https://github.com/apple/swift-log", from: "1.7.0"),
        .package(url: "https://github.com/apple/swift-metrics", from: "2.7.0"),
        .package(url: "https://github.com/apple/swift-nio", from: "2.81.0"),
        .package(url: "https://github.com/apple/swift-nio-extras", from: "1.26.0"),
        .package(url: "https://github.com/apple/swift-nio-http2", from: "1.36.0"),
        .package(url: "https://github.com/apple/swift-nio-ssl", from: "2.30.0"),
        .package(url: "https://github.com/HdrHistogram/hdrhistogram-swift", from: "0.2.0"),
        .package(url: "https://github.com/hummingbird-project/hummingbird", from: "2.28.1", traits: []),
        .package(url: "https://github.com/swift-server/async-http-client", from: "1.37.0"),
        .package(url: "https://github.com/swift-server/swift-service-lifecycle", from: "2.7.0"),
        .package(url: "https://github.com/jpsim/Yams", from: "6.2.2"),
        .package(url: "https://github.com/swiftlang/swift-syntax", "602.0.0"..<"604.0.0"),
    ],
    targets: [
        // MARK: System

        systemLibrary("CLibURing", pkgConfig: "liburing", apt: "liburing-dev"),
        systemLibrary("COpenSSL", pkgConfig: "openssl", apt: "libssl-dev"),
        systemLibrary("CCares", pkgConfig: "libcares", apt: "libc-ares-dev"),
        systemLibrary("CNghttp2", pkgConfig: "libnghttp2", apt: "libnghttp2-dev"),
        systemLibrary("CZlib", pkgConfig: "zlib", apt: "zlib1g-dev"),
        systemLibrary("CBrotli", pkgConfig: "libbrotlidec", apt: "libbrotli-dev"),
        systemLibrary("CZstd", pkgConfig: "libzstd", apt: "libzstd-dev"),
        systemLibrary("CDeflate", pkgConfig: "libdeflate", apt: "libdeflate-dev"),
        systemLibrary("CRocksDB", pkgConfig: nil, apt: "librocksdb-dev"),
        systemLibrary("CXXHash", pkgConfig: "libxxhash", apt: "libxxhash-dev"),
        systemLibrary("CPSL", pkgConfig: "libpsl", apt: "libpsl-dev"),
        systemLibrary("CPCRE2", pkgConfig: "libpcre2-8", apt: "libpcre2-dev"),
        systemLibrary("CLibPQ", pkgConfig: nil, apt: "libpq-dev"),
        systemLibrary("CLibArchive", pkgConfig: "libarchive", apt: "libarchive-dev"),
        systemLibrary("CRdKafka", pkgConfig: "rdkafka", apt: "librdkafka-dev"),
        systemLibrary("CNats", pkgConfig: "libnats", apt: "libnats-dev"),

        // MARK: CMocraIO

        // The networking core: io_uring, TCP, TLS, HTTP/1.1 and 2, DNS, pool, buffers.
        .target(
            name: "CMocraIO",
            dependencies: [
                "CLibURing", "COpenSSL", "CCares", "CNghttp2", "CZlib", "CBrotli", "CZstd", "CDeflate",
            ],
            cSettings: hotCSettings
        ),

        // MARK: Messaging

        // MessagePack, bounded queues and backpressure. It needs no system library.
        .target(name: "MocraMessaging", dependencies: ["MocraMacros"], swiftSettings: swiftSettings),
        .macro(
            name: "MocraMacros",
            dependencies: ["CompilerPlugin", "Diagnostics", "Syntax", "SyntaxBuilder", "SyntaxMacros"].map {
                .product(name: "Swift" + $0, package: "swift-syntax")
            },
            swiftSettings: swiftSettings),
        // Foundation's types in MessagePack, as other languages write them.
        .target(
            name: "MocraMessagingFoundation", dependencies: ["MocraMessaging"], swiftSettings: swiftSettings),
        .executableTarget(
            name: "compare-codable", dependencies: ["MocraMessagingFoundation"], path: "perf/codable"),

        // MARK: MocraFastPath

        // The event loops, the fetcher and envelopes. It re-exports MocraMessaging and MocraHTTP.
        .target(
            name: "MocraFastPath",
            dependencies: [
                "MocraMessaging", "CMocraIO", "CXXHash", "CPSL", "CZlib", "CZstd", "CDeflate", "COpenSSL",
                "MocraJSON", "MocraHTTP", httpTypes,
            ],
            swiftSettings: swiftSettings),

        // MARK: Client

        // URLs, character encodings, and the values of a fetch. It needs no system library.
        .target(
            name: "MocraHTTP", dependencies: ["MocraMessaging", httpTypes], swiftSettings: swiftSettings,
            linkerSettings: [.linkedLibrary("iconv", .when(platforms: [.macOS]))]),
        // The public suffix list, for builds without libpsl.
        .target(name: "MocraSuffixList", dependencies: ["MocraHTTP"], swiftSettings: swiftSettings),
        // Cookies, redirects, dates and forms, for both the client and the engine, which re-exports it.
        .target(
            name: "MocraHTTPRules", dependencies: ["MocraHTTP", native, portable("MocraSuffixList")],
            swiftSettings: swiftSettings),
        // The HTTP client for services, and its adapters, each of which links one more library.
        .target(
            name: "MocraClient",
            dependencies: [
                "MocraHTTP", "MocraHTTPRules", native, httpTypes,
                portable("AsyncHTTPClient", of: "async-http-client"), portable("NIOCore", of: "swift-nio"),
                portable("NIOPosix", of: "swift-nio"), portable("NIOHTTP1", of: "swift-nio"),
                portable("NIOHTTP2", of: "swift-nio-http2"), portable("NIOSSL", of: "swift-nio-ssl"),
                portable("NIOHTTPCompression", of: "swift-nio-extras"),
                portable("NIOEmbedded", of: "swift-nio"),
            ],
            swiftSettings: swiftSettings),
        .target(name: "MocraClientFoundation", dependencies: ["MocraClient"], swiftSettings: swiftSettings),
        .target(
            name: "MocraClientLifecycle",
            dependencies: ["MocraClient", lifecycle],
            swiftSettings: swiftSettings),
        .target(
            name: "MocraClientNIO",
            dependencies: ["MocraClient", nio("NIOCore")],
            swiftSettings: swiftSettings),
        // Logs, metrics and traces of fetches, for services that have the three already.
        .target(
            name: "MocraFastPathObservability",
            dependencies: [
                native, "MocraClient", logging,
                .product(name: "CoreMetrics", package: "swift-metrics"),
                .product(name: "Tracing", package: "swift-distributed-tracing"),
            ],
            swiftSettings: swiftSettings),
        // What the tests of a service put in the place of a fetcher.
        .target(
            name: "MocraFastPathTesting", dependencies: ["MocraClient"], swiftSettings: swiftSettings),

        // MARK: Parsing

        // The JSON parser: bytes in, ranges out.
        .target(name: "CMocraJSON", cSettings: hotCSettings),
        // That parser for Swift, and the reader of literals in JavaScript.
        .target(name: "MocraJSON", dependencies: ["CMocraJSON"], swiftSettings: hotSwiftSettings),
        // The HTML tokenizer: bytes in, ranges out.
        .target(name: "CMocraHTML", cSettings: hotCSettings),
        // XPath 1.0 on that parser's tree.
        .target(name: "MocraXPath", dependencies: ["CMocraHTML"], swiftSettings: hotSwiftSettings),
        // The selection of a page's main content.
        .target(name: "CMocraContent", dependencies: ["CMocraHTML", "CMocraJSON"], cSettings: hotCSettings),
        // That content as text, Markdown or HTML, a page's metadata, and the text of PDFs.
        .target(
            name: "MocraContent", dependencies: ["CMocraContent", "CMocraHTML", "CMocraJSON"],
            swiftSettings: hotSwiftSettings),
        .target(
            name: "MocraExtraction",
            dependencies: [
                "MocraSupport", "CMocraHTML", "CMocraJSON", "MocraContent", "CMocraOS", "CPCRE2", "MocraJSON",
                "MocraXPath",
                .product(name: "RawStructuredFieldValues", package: "swift-http-structured-headers"),
            ],
            swiftSettings: swiftSettings),

        // MARK: Model

        // Linux calls that Swift's Glibc module lacks: unnamed files, extended attributes, process limits.
        .target(name: "CMocraOS", cSettings: cSettings),
        // toml++ behind plain C: it alone says where each key of a TOML file stands.
        .target(name: "CTOML", cSettings: cSettings),
        // cctz behind plain C: it reads the system's time zones, where Foundation has ICU's own copy.
        .target(name: "CTimeZone", cSettings: cSettings, linkerSettings: [.linkedLibrary("cctz")]),
        // The lowest of the engine's layers. Each re-exports those below it, and MocraEngine all of them.
        .target(
            name: "MocraSupport", dependencies: ["MocraFastPath", "MocraHTTPRules", "CMocraCipher", deque],
            swiftSettings: swiftSettings),
        .target(
            name: "MocraModel", dependencies: ["MocraStore", "MocraExtraction"],
            swiftSettings: swiftSettings),
        .target(
            name: "MocraConfiguration",
            dependencies: ["MocraSinks", "CTOML", "CTimeZone", .product(name: "Yams", package: "Yams")],
            swiftSettings: swiftSettings),

        // MARK: Storage

        // Encryption at rest: OpenSSL's ciphers, and a RocksDB environment that uses them.
        .target(name: "CMocraCipher", dependencies: ["COpenSSL"], cSettings: cSettings),
        .target(name: "CMocraStoreCipher", dependencies: ["COpenSSL", "CRocksDB"], cSettings: cSettings),
        .target(
            name: "MocraStore", dependencies: ["MocraSupport", "CRocksDB", "CMocraStoreCipher"],
            swiftSettings: swiftSettings),
        // Backups, restores and exported store shards.
        .target(
            name: "MocraBackup", dependencies: ["MocraEngine", "CLibArchive"], swiftSettings: swiftSettings),

        // MARK: Outputs

        // The digests and gzip members of WARC records.
        .target(
            name: "CMocraWARC", dependencies: ["COpenSSL", "CZlib", "CDeflate"], cSettings: hotCSettings),
        .target(
            name: "MocraSinks",
            dependencies: ["MocraModel", "MocraJSON", "CMocraOS", "CMocraWARC", "CLibPQ", deque, heap],
            swiftSettings: swiftSettings),
        // The Parquet file writer.
        .target(name: "MocraParquet", dependencies: ["CZstd", "MocraJSON"], swiftSettings: hotSwiftSettings),
        // The client libraries of databases and message brokers, loaded on first use.
        .target(name: "CMocraClients", dependencies: ["COpenSSL"], cSettings: cSettings),
        // Sinks for Parquet files, object stores, databases and message brokers.
        .target(
            name: "MocraConnectors",
            dependencies: ["MocraConfiguration", "MocraParquet", "CMocraClients", "COpenSSL", deque],
            swiftSettings: swiftSettings),

        // MARK: MocraEngine

        // The frontier, lanes, pipeline, commits and stored state. It cannot import a feature.
        .target(
            name: "MocraCore", dependencies: ["MocraConfiguration", deque, heap],
            path: "Sources/MocraEngine/Core", swiftSettings: swiftSettings),
        // The features: stages, built-in and declared modules, and the `Engine` that puts them together.
        .target(
            name: "MocraEngine", dependencies: ["MocraCore", "COpenSSL", deque, heap], exclude: ["Core"],
            swiftSettings: swiftSettings),

        // MARK: Workers

        // Rendering in Chromium, which it drives over the DevTools pipe.
        .target(name: "MocraBrowser", dependencies: ["MocraConfiguration"], swiftSettings: swiftSettings),
        // Spiders whose callbacks run in worker processes.
        .target(name: "MocraWorkers", dependencies: ["MocraEngine"], swiftSettings: swiftSettings),

        // MARK: Cluster

        // Kafka and NATS, as task queues, sinks and journals.
        .target(
            name: "MocraBrokers", dependencies: ["MocraConfiguration", "CRdKafka", "CNats"],
            swiftSettings: swiftSettings),
        // The consensus algorithm, without I/O.
        .target(name: "MocraRaft", swiftSettings: swiftSettings),
        // The Raft log and transport, the replicated control state, and shard journals.
        .target(
            name: "MocraCluster",
            dependencies: [
                "MocraRaft", "MocraBrokers", "MocraEngine", "MocraFastPath", "COpenSSL", logging,
                nio("NIOCore"), nio("NIOPosix"),
            ],
            swiftSettings: swiftSettings),
        // The dashboard's HTML, CSS and JavaScript, compiled into the binary with #embed.
        .target(name: "CMocraDashboard", exclude: ["web"], cSettings: cSettings),
        // A service that runs modules: runs, schedules, an API, metrics, a dashboard. Apart from the engine,
        // which programs embed without an HTTP server.
        .target(
            name: "MocraNode",
            dependencies: [
                "MocraCluster", "MocraRaft", "MocraEngine", "MocraFastPath", "CMocraDashboard", httpTypes,
                .product(name: "HummingbirdCore", package: "hummingbird"), logging, nio("NIOCore"),
                nio("NIOHTTP1"), nio("NIOPosix"), lifecycle,
                .product(name: "Tracing", package: "swift-distributed-tracing"),
            ],
            swiftSettings: swiftSettings),

        // MARK: Commands

        // A synthetic web on loopback that knows its own truth. Not part of any library.
        .target(
            name: "MocraDemoSite",
            dependencies: ["CZlib", nio("NIOCore"), nio("NIOPosix"), nio("NIOHTTP1")],
            swiftSettings: swiftSettings),
        // `mocra crawl` and `mocra demo-site`, and what the other commands share with them.
        .target(
            name: "MocraCrawlCommand",
            dependencies: [
                "MocraEngine", "MocraBrokers", "MocraDemoSite", "MocraWorkers", "CLibArchive", "CMocraOS",
                argumentParser,
            ],
            swiftSettings: swiftSettings),
        .executableTarget(
            name: "mocra",
            dependencies: [
                "MocraCrawlCommand", "MocraBackup", "MocraBrowser", "MocraConnectors", "MocraNode",
                "MocraCluster", "MocraRaft", "MocraWorkers", "MocraBrokers", argumentParser,
            ],
            swiftSettings: swiftSettings),
        // What `make run` builds in place of all of mocra.
        .executableTarget(
            name: "mocra-mini", dependencies: ["MocraCrawlCommand"], swiftSettings: swiftSettings),
        .target(name: "CAllocationCount", cSettings: cSettings),

        // MARK: mocra-bench

        .executableTarget(
            name: "mocra-bench",
            dependencies: [
                "MocraCluster", "MocraRaft", "MocraEngine", "MocraFastPath", "CAllocationCount", "CBrotli",
                logging, argumentParser, .product(name: "Histogram", package: "hdrhistogram-swift"),
            ],
            swiftSettings: swiftSettings, linkerSettings: [.linkedLibrary("brotlienc")]),

        // MARK: Tests

        .target(name: "CSystemCalls", cSettings: cSettings),
        .target(
            name: "TestSupport", dependencies: ["CSystemCalls"],
            exclude: ["http2_origin.py", "websocket_origin.py"], swiftSettings: swiftSettings),
        .testTarget(
            name: "CMocraIOTests", dependencies: ["CMocraIO", "CSystemCalls", "TestSupport"],
            swiftSettings: swiftSettings),
        .testTarget(
            name: "CMocraHTMLTests", dependencies: ["CMocraHTML", "TestSupport"], swiftSettings: swiftSettings
        ),
        .testTarget(
            name: "CMocraJSONTests", dependencies: ["CMocraJSON", "TestSupport"], swiftSettings: swiftSettings
        ),
        .testTarget(
            name: "CMocraContentTests",
            dependencies: ["MocraContent", "CMocraHTML", "TestSupport"],
            swiftSettings: swiftSettings),
        .testTarget(
            name: "MocraMessagingTests",
            dependencies: ["MocraMessaging", "MocraMessagingFoundation", "TestSupport"],
            exclude: ["support"],
            swiftSettings: swiftSettings),
        .target(name: "CRingRefusal", cSettings: cSettings),
        .target(
            name: "CTLSPeer", dependencies: ["COpenSSL"], cSettings: cSettings),
        .testTarget(
            name: "MocraFastPathTests",
            dependencies: ["MocraFastPath", "TestSupport", "CAllocationCount"],
            exclude: ["support"],
            swiftSettings: swiftSettings),
        // The fetch client's, apart from the others: they wait for servers, and those take the processor.
        .testTarget(
            name: "FetchTests",
            dependencies: [
                "MocraFastPath", "MocraFastPathObservability", "MocraFastPathTesting", "TestSupport",
                "CAllocationCount", "CRingRefusal", "CTLSPeer", httpTypes, logging,
                .product(name: "InMemoryLogging", package: "swift-log"),
                .product(name: "CoreMetrics", package: "swift-metrics"),
                .product(name: "MetricsTestKit", package: "swift-metrics"),
                .product(name: "Tracing", package: "swift-distributed-tracing"),
                .product(name: "InMemoryTracing", package: "swift-distributed-tracing"),
            ],
            swiftSettings: swiftSettings),
        // Apart from the adapters' tests, so that a sanitizer's build does not need SwiftNIO.
        .testTarget(
            name: "ClientTests",
            dependencies: ["MocraClient", "MocraClientFoundation", "MocraFastPathTesting", "TestSupport"],
            exclude: ["support"], swiftSettings: swiftSettings),
        .testTarget(
            name: "ClientAdapterTests",
            dependencies: [
                "MocraClientFoundation", "MocraClientLifecycle", "MocraClientNIO", "MocraFastPathTesting",
                "MocraFastPathObservability", "TestSupport", "LinkServiceExample",
                .product(name: "InMemoryLogging", package: "swift-log"),
                .product(name: "MetricsTestKit", package: "swift-metrics"),
                .product(name: "InMemoryTracing", package: "swift-distributed-tracing"),
            ],
            swiftSettings: swiftSettings),
        .executableTarget(
            name: "LinkServiceExample",
            dependencies: [
                "MocraClient", "MocraClientLifecycle", "MocraClientNIO",
                .product(name: "Hummingbird", package: "hummingbird"),
            ], path: "examples/link-service/Sources/link-service", packageAccess: false),
        .executableTarget(
            name: "FetchWorkerExample",
            dependencies: ["MocraClient", "MocraMessagingFoundation", nio("NIOCore"), nio("NIOPosix")],
            path: "examples/fetch-worker/Sources/fetch-worker", packageAccess: false),
        // The engine's lower layers. None of these compiles the engine.
        .target(
            name: "LayerTestSupport", dependencies: ["MocraStore", "TestSupport"],
            swiftSettings: swiftSettings),
        .testTarget(
            name: "MocraSupportTests", dependencies: ["MocraSupport", "TestSupport"],
            swiftSettings: swiftSettings),
        .testTarget(
            name: "MocraStoreTests", dependencies: ["MocraStore", "LayerTestSupport", "TestSupport"],
            swiftSettings: swiftSettings),
        .testTarget(
            name: "MocraExtractionTests", dependencies: ["MocraExtraction", "TestSupport"],
            exclude: ["support"],
            swiftSettings: swiftSettings),
        .testTarget(
            name: "MocraModelTests", dependencies: ["MocraModel", "TestSupport"],
            swiftSettings: swiftSettings),
        .testTarget(
            name: "MocraSinksTests", dependencies: ["MocraSinks", "TestSupport"],
            swiftSettings: swiftSettings),
        .testTarget(
            name: "MocraConfigurationTests",
            dependencies: ["MocraConfiguration", "LayerTestSupport", "TestSupport"],
            exclude: ["support"],
            swiftSettings: swiftSettings),
        // A process with a store, for the tests that kill it.
        .executableTarget(
            name: "StoreChild", dependencies: ["MocraEngine", "MocraFastPath"],
            swiftSettings: swiftSettings),
        .testTarget(
            name: "MocraEngineTests",
            dependencies: [
                "MocraEngine", "MocraBackup", "MocraWorkers", "LayerTestSupport", "TestSupport", "StoreChild",
            ],
            swiftSettings: swiftSettings),
        .testTarget(name: "MocraRaftTests", dependencies: ["MocraRaft"], swiftSettings: swiftSettings),
        .testTarget(
            name: "MocraClusterTests",
            dependencies: [
                "MocraCluster", "MocraRaft", "MocraBackup", "MocraFastPath", "TestSupport",
                nio("NIOEmbedded"),
            ],
            swiftSettings: swiftSettings),
        // A node with compiled modules, for the cluster tests.
        .executableTarget(
            name: "ModuleNode",
            dependencies: ["MocraEngine", "MocraFastPath", "MocraNode", logging, lifecycle],
            swiftSettings: swiftSettings),
        .testTarget(
            name: "MocraNodeTests",
            dependencies: [
                "MocraNode", "MocraCluster", "MocraBackup", "MocraConnectors", "MocraFastPath", "TestSupport",
            ],
            exclude: ["support"],
            swiftSettings: swiftSettings),
        .testTarget(
            name: "MocraDemoSiteTests",
            dependencies: ["MocraDemoSite", "MocraFastPath", "TestSupport", nio("NIOCore"), nio("NIOPosix")],
            swiftSettings: swiftSettings),
        // A program for the release tests, and the part of it that needs mocra's settings.
        .target(
            name: "IsolationShapes", path: "Tests/Support/IsolationCheck/Shapes", swiftSettings: swiftSettings
        ),
        .executableTarget(
            name: "IsolationCheck", dependencies: ["IsolationShapes", "MocraFastPath"],
            path: "Tests/Support/IsolationCheck/Embedder", packageAccess: false),
        .executableTarget(
            name: "BrowserEmbedder", dependencies: ["MocraBrowser", "MocraEngine", "MocraFastPath"],
            packageAccess: false),
        .testTarget(
            name: "TidyTests", dependencies: ["TestSupport"],
            // These tests scan every byte of the repository, which takes minutes without optimization.
            // tidy: allow unsafe flags because embedders do not build tests
            swiftSettings: swiftSettings + [.unsafeFlags(["-O"])]),
        // Built here for the integration tests. `make test-full` also builds it as its own package.
        .executableTarget(
            name: "EmbedExample", dependencies: ["MocraFastPath"],
            path: "examples/embed-fast-path/Sources/embed-fast-path", packageAccess: false),
        .executableTarget(
            name: "EmbedNodeExample",
            dependencies: ["MocraEngine", "MocraNode", logging, lifecycle],
            path: "examples/embed-node/Sources/embed-node", packageAccess: false),
        .testTarget(
            name: "IntegrationTests",
            dependencies: ["TestSupport", "mocra", "mocra-bench", argumentParser],
            exclude: ["support"],
            swiftSettings: swiftSettings),
    ],
    swiftLanguageModes: [.v6],
    cLanguageStandard: .c17,
    cxxLanguageStandard: .cxx17
)

// The folders that group targets by role. The other targets are directly in Sources or Tests.
let folders = [
    "Sources/Messaging": ["MocraMessaging", "MocraMessagingFoundation", "MocraMacros"],
    "Sources/Client": [
        "MocraClient", "MocraClientFoundation", "MocraClientLifecycle", "MocraClientNIO", "MocraHTTPRules",
        "MocraFastPathObservability", "MocraFastPathTesting", "MocraHTTP", "MocraSuffixList",
    ],
    "Sources/Parsing": [
        "CMocraHTML", "CMocraJSON", "MocraJSON", "MocraXPath", "CMocraContent", "MocraContent",
        "MocraExtraction",
    ],
    "Sources/Model": ["MocraSupport", "CMocraOS", "MocraModel", "MocraConfiguration", "CTOML", "CTimeZone"],
    "Sources/Storage": ["MocraStore", "CMocraCipher", "CMocraStoreCipher", "MocraBackup"],
    "Sources/Outputs": ["MocraSinks", "CMocraWARC", "MocraConnectors", "MocraParquet", "CMocraClients"],
    "Sources/Workers": ["MocraWorkers", "MocraBrowser"],
    "Sources/Cluster": ["MocraNode", "CMocraDashboard", "MocraCluster", "MocraRaft", "MocraBrokers"],
    "Sources/Commands": ["mocra", "mocra-mini", "MocraCrawlCommand", "MocraDemoSite", "CAllocationCount"],
    "Tests/Messaging": ["MocraMessagingTests"],
    "Tests/Client": ["ClientTests", "ClientAdapterTests", "FetchTests"],
    "Tests/Parsing": ["CMocraHTMLTests", "CMocraJSONTests", "CMocraContentTests", "MocraExtractionTests"],
    "Tests/Model": ["MocraSupportTests", "MocraModelTests", "MocraConfigurationTests"],
    "Tests/Storage": ["MocraStoreTests"],
    "Tests/Outputs": ["MocraSinksTests"],
    "Tests/Cluster": ["MocraRaftTests", "MocraClusterTests", "MocraNodeTests"],
    "Tests/Commands": ["IntegrationTests", "MocraDemoSiteTests"],
    "Tests/Support": [
        "TestSupport", "LayerTestSupport", "CSystemCalls", "CRingRefusal", "CTLSPeer", "StoreChild",
        "ModuleNode", "BrowserEmbedder",
    ],
]
for (folder, names) in folders {
    for target in package.targets where names.contains(target.name) {
        target.path = "\(folder)/\(target.name)"
    }
}

// Every other package and system library is behind a trait, so that SwiftPM neither fetches nor looks for
// those that a consumer does not use.
let systemLibraries = Set(package.targets.filter { $0.type == .system }.map(\.name))
let targetTraits: [String: Set<String>] = [
    "MocraMacros": ["Macros"], "CMocraIO": ["Client", "Full"], "MocraFastPath": ["Client", "Full"],
    "MocraHTTP": ["Client", "Portable", "Full"], "MocraClient": ["Client", "Portable", "Full"],
    "MocraClientLifecycle": ["Lifecycle", "Full"], "MocraClientNIO": ["NIO", "Full"],
    "MocraFastPathObservability": ["Observability", "Full"],
]
for target in package.targets {
    let traits = targetTraits[target.name] ?? ["Full"]
    target.dependencies = target.dependencies.map { dependency in
        switch dependency {
        case .productItem(let name, let package?, _, nil):
            .product(name: name, package: package, condition: .when(traits: traits))
        case .byNameItem(let name, _) where systemLibraries.contains(name):
            .target(name: name, condition: .when(traits: traits))
        case .byNameItem("MocraMacros", _): .target(name: "MocraMacros", condition: .when(traits: ["Macros"]))
        default: dependency
        }
    }
}

// SwiftPM compiles a module again only if one that it names has changed. The engine's layers re-export each
// other, so a new layout of a type further down would leave stale code. Each names all that it reaches.
let layers: [String: [String]] = Dictionary(
    uniqueKeysWithValues: package.targets.map { target in
        let names: [String] = target.dependencies.compactMap {
            if case .byNameItem(let name, nil) = $0, name.hasPrefix("Mocra") { name } else { nil }
        }
        return (target.name, names)
    })
for target in package.targets {
    let named: [String] = layers[target.name] ?? []
    var (reached, pending): (Set<String>, [String]) = ([], named)
    while let name = pending.popLast() {
        if reached.insert(name).inserted { pending += layers[name] ?? [] }
    }
    guard reached.contains("MocraSupport") else { continue }
    target.dependencies += reached.subtracting(named).sorted().map { .byName(name: $0) }
}

// An instrumented build takes minutes: scripts/sanitize leaves out of it what it does not test. A build of
// the tests compiles every target, so one with the trait Portable alone must leave out the fast path.
if let names = Context.environment["MOCRA_LEAVE_OUT"] {
    let leftOut = Set(names.split(separator: " ").map(String.init))
    package.targets.removeAll { leftOut.contains($0.name) }
    package.products.removeAll { leftOut.contains($0.name) }
    for target in package.targets {
        target.dependencies.removeAll {
            if case .targetItem(let name, _) = $0 { leftOut.contains(name) } else { false }
        }
    }
}

// SwiftPM builds all tests into one program. For scripts/test REGEX, this reduces the package to the named
// targets and what they depend on.
if let names = Context.environment["MOCRA_ONLY"] {
    var needed: Set<String> = []
    var pending = names.split(separator: " ").map(String.init)
    // The tests start this program, but do not link it.
    if pending.contains("IntegrationTests") { pending.append("EmbedExample") }
    while let name = pending.popLast() {
        guard let target = package.targets.first(where: { $0.name == name }) else {
            fatalError("MOCRA_ONLY: there is no target \(name)")
        }
        guard needed.insert(name).inserted else { continue }
        for dependency in target.dependencies {
            switch dependency {
            case .byNameItem(let name, _), .targetItem(let name, _): pending.append(name)
            default: break
            }
        }
    }
    package.targets.removeAll { !needed.contains($0.name) }
    // Each product is named after its target.
    package.products.removeAll { !needed.contains($0.name) }
}

// SwiftPM fetches a package that no target uses, because no trait then guards it.
if !package.targets.contains(where: { $0.type == .macro }) {
    package.dependencies.removeAll {
        if case .sourceControl(_, let url, _) = $0.kind { url.hasSuffix("/swift-syntax") } else { false }
    }
}

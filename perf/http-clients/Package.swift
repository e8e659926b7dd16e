// swift-tools-version: 6.2
// The programs of compare_clients.py. A separate package, so that mocra's builds need no AsyncHTTPClient.
import PackageDescription

let package = Package(
    name: "http-clients",
    products: [
        .executable(name: "mocra-clients", targets: ["mocra-clients"]),
        .executable(name: "async-http-client-peer", targets: ["async-http-client-peer"]),
    ],
    dependencies: [
        .package(name: "mocra", path: "../..", traits: ["Client", "Portable"]),
        .package(url: "https://github.com/apple/swift-nio-ssl", from: "2.37.2"),
        .package(url: "https://github.com/swift-server/async-http-client", .upToNextMinor(from: "1.37.0")),
    ],
    targets: [
        .target(name: "Workload"),
        .executableTarget(
            name: "mocra-clients",
            dependencies: ["Workload", .product(name: "MocraClient", package: "mocra")]),
        .executableTarget(
            name: "async-http-client-peer",
            dependencies: [
                "Workload", .product(name: "AsyncHTTPClient", package: "async-http-client"),
                .product(name: "NIOSSL", package: "swift-nio-ssl"),
            ]),
    ],
    swiftLanguageModes: [.v6]
)

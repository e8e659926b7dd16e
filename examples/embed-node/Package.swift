// swift-tools-version: 6.2
// A separate package, so that it can use only mocra's public API.
import PackageDescription

let package = Package(
    name: "embed-node",
    dependencies: [
        // In your own package, give the path of your mocra checkout.
        .package(name: "mocra", path: "../.."),
        .package(url: "https://github.com/apple/swift-log", from: "1.16.2"),
        .package(url: "https://github.com/swift-server/swift-service-lifecycle", from: "2.13.0"),
    ],
    targets: [
        .executableTarget(
            name: "embed-node",
            dependencies: [
                .product(name: "MocraEngine", package: "mocra"),
                .product(name: "MocraNode", package: "mocra"),
                .product(name: "Logging", package: "swift-log"),
                .product(name: "ServiceLifecycle", package: "swift-service-lifecycle"),
            ])
    ],
    swiftLanguageModes: [.v6]
)

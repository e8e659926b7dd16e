// swift-tools-version: 6.2
// A separate package, so that it can use only mocra's public API.
import PackageDescription

let package = Package(
    name: "link-service",
    dependencies: [
        // In your own package, give the path of your mocra checkout.
        .package(name: "mocra", path: "../.."),
        .package(url: "https://github.com/hummingbird-project/hummingbird", from: "2.28.1", traits: []),
    ],
    targets: [
        .executableTarget(
            name: "link-service",
            dependencies: [
                .product(name: "MocraClient", package: "mocra"),
                .product(name: "MocraClientLifecycle", package: "mocra"),
                .product(name: "MocraClientNIO", package: "mocra"),
                .product(name: "Hummingbird", package: "hummingbird"),
            ])
    ],
    swiftLanguageModes: [.v6]
)

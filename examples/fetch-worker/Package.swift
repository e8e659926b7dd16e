// swift-tools-version: 6.2
// A separate package, so that it can use only mocra's public API.
import PackageDescription

let package = Package(
    name: "fetch-worker",
    dependencies: [
        // In your own package, give the path of your mocra checkout.
        .package(name: "mocra", path: "../..", traits: ["Client"]),
        .package(url: "https://github.com/apple/swift-nio", from: "2.101.2"),
    ],
    targets: [
        .executableTarget(
            name: "fetch-worker",
            dependencies: [
                .product(name: "MocraClient", package: "mocra"),
                .product(name: "MocraMessagingFoundation", package: "mocra"),
                .product(name: "NIOCore", package: "swift-nio"),
                .product(name: "NIOPosix", package: "swift-nio"),
            ])
    ],
    swiftLanguageModes: [.v6]
)

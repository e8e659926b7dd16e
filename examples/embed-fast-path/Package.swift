// swift-tools-version: 6.2
// A separate package, so that it can use only mocra's public API.
import PackageDescription

let package = Package(
    name: "embed-fast-path",
    dependencies: [
        // In your own package, use mocra's git URL: .package(url: "…", from: "0.4.0").
        .package(name: "mocra", path: "../..")
    ],
    targets: [
        .executableTarget(
            name: "embed-fast-path",
            dependencies: [.product(name: "MocraFastPath", package: "mocra")])
    ],
    swiftLanguageModes: [.v6]
)

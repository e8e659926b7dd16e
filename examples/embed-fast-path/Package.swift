// swift-tools-version: 6.2
// A separate package, so that it can use only mocra's public API.
import PackageDescription

let package = Package(
    name: "embed-fast-path",
    dependencies: [
        // In your own package, give the path of your mocra checkout.
        .package(name: "mocra", path: "../..")
    ],
    targets: [
        .executableTarget(
            name: "embed-fast-path",
            dependencies: [.product(name: "MocraFastPath", package: "mocra")])
    ],
    swiftLanguageModes: [.v6]
)

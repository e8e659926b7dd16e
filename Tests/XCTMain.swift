// The test program's entry point. SwiftPM could generate it, but would then build an index to discover XCTest
// cases. There are none, and the index takes a third of each debug build.
import Foundation
import Testing

@main
enum TestProgram {
    static func main() async {
        // With a filter, `swift test` lists the XCTest cases first, and would report that nothing matches.
        if CommandLine.arguments.contains("--dump-tests-json") {
            let way = "error: name the library: swift test --disable-xctest --enable-swift-testing …\n"
            FileHandle.standardError.write(Data(way.utf8))
            exit(1)
        }
        await Testing.__swiftPMEntryPoint() as Never
    }
}

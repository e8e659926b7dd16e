// `mocra new`: creates a starter project with a spider and its test.
import ArgumentParser
internal import Foundation
internal import MocraCrawlCommand

struct NewCommand: ParsableCommand {
    static let configuration = CommandConfiguration(
        commandName: "new",
        abstract: "Create a Swift package or a Python project with a spider and its test.",
        discussion: """
            The package depends on mocra by git URL or through a local checkout. To write a module without \
            Swift, see `mocra crawl --module`.

            Example: mocra new titles --python
            Example: mocra new titles --mocra ../mocra
            """)

    @Argument(help: ArgumentHelp("Package name: a-z, 0-9 and _, starting with a letter.", valueName: "name"))
    var name: String
    @Flag(help: "Create a Python project instead of a Swift package.")
    var python = false
    @OptionGroup var dependency: PackageDependencyOptions

    func run() throws {
        let isName = name.first.map { ("a"..."z").contains($0) } ?? false
        guard isName, name.utf8.count < 64,
            name.allSatisfy({ $0.isASCII && ($0.isLowercase || $0.isNumber || $0 == "_") })
        else {
            throw ExitError(
                ExitError.wrongUse,
                "invalid name \(name.debugDescription): use a-z, 0-9 and _, starting with a letter")
        }
        guard python || !Self.taken.contains(name) else {
            throw ExitError(ExitError.wrongUse, "\(name) is a reserved word: choose another name")
        }
        guard !FileManager.default.fileExists(atPath: name) else {
            throw ExitError(ExitError.wrongUse, "\(name) already exists: choose another name")
        }
        let project = python ? PythonProject(name: name) : nil
        do {
            for (path, text) in project?.files ?? files {
                let file = URL(fileURLWithPath: "\(name)/\(path)")
                try FileManager.default.createDirectory(
                    at: file.deletingLastPathComponent(), withIntermediateDirectories: true)
                try text.write(to: file, atomically: true, encoding: .utf8)
            }
        } catch {
            throw ExitError(ExitError.failed, "\(name): \(error.localizedDescription)")
        }
        if let project { return print("created \(name): \(project.nextSteps)") }
        let checkout = dependency.mocra.hasPrefix("/") ? dependency.mocra : "\(name)/\(dependency.mocra)"
        if !dependency.isURL, !FileManager.default.fileExists(atPath: checkout + "/Package.swift") {
            Terminal.printError(
                "mocra: \(checkout) is not a mocra checkout: clone mocra there, or change the dependency in"
                    + " \(name)/Package.swift (--mocra also accepts a git URL)")
        }
        print("created \(name): cd \(name) && swift test && swift run")
    }

    /// Names that a package cannot have: Swift keywords, and the modules that it uses.
    private static let taken: Set<String> = [
        "actor", "as", "break", "case", "catch", "class", "continue", "default", "defer", "do", "else",
        "enum", "extension", "fallthrough", "false", "for", "func", "guard", "if", "import", "in", "init",
        "is", "let", "mocra", "nil", "operator", "package", "private", "protocol", "public", "repeat",
        "return", "self", "static", "struct", "subscript", "super", "switch", "throw", "throws", "true",
        "try", "typealias", "var", "where", "while",
    ]

    // MARK: Templates

    private var files: [String: String] {
        [
            "Package.swift": manifest, "Sources/\(name)/Spider.swift": spider,
            "Sources/\(name)/Main.swift": program, "Tests/\(name)Tests/SpiderTests.swift": test,
            ".gitignore": ".build/\n*.jsonl\n", "Tests/pages/README.md": pages,
        ]
    }

    private var type: String {
        name.split(separator: "_").map { $0.prefix(1).uppercased() + $0.dropFirst() }.joined() + "Spider"
    }

    private var manifest: String {
        """
        // swift-tools-version: 6.3
        import PackageDescription

        let package = Package(
            name: "\(name)",
            dependencies: [\(dependency.declaration)],
            targets: [
                .executableTarget(
                    name: "\(name)",
                    dependencies: [
                        .product(name: "MocraEngine", package: \(dependency.identity.debugDescription))
                    ]),
                .testTarget(name: "\(name)Tests", dependencies: ["\(name)"]),
            ])

        """
    }

    private var spider: String {
        """
        import MocraEngine

        /// The title of every page of a site.
        struct \(type): Spider {
            static let name = "\(name)"
            struct Item: Codable, Sendable { let url: String, title: String? }
            var start: [Request] { ["https://docs.example.org/"] }

            func parse(_ page: borrowing Response, into output: inout Output<Item>) throws {
                try output.emit(Item(url: page.url.href, title: page.css("h1").texts.first ?? page.title))
                output.follow(page.links())
            }
        }

        """
    }

    private var program: String {
        """
        import MocraEngine

        @main
        struct Main {
            static func main() async throws {
                let engine = try Engine(configuration: EngineConfiguration())
                try engine.register(\(type)())
                try engine.add(JSONLinesSink(path: "\(name).jsonl"))
                print(try await engine.run().text())
            }
        }

        """
    }

    private var pages: String {
        """
        Pages for tests: `mocra fetch URL > Tests/pages/NAME.html`, or an archive of many:
        `mocra crawl URL -o Tests/pages/site.warc.gz --max-pages 50`.

        """
    }

    private var test: String {
        """
        import MocraEngine
        import Testing

        @testable import \(name)

        @Test func readsAPage() async throws {
            let text = "<h1>Welcome</h1><a href=/more>More</a>"
            let page = try FixturePage("https://docs.example.org/", html: text)
            let output = try await ModuleTester(\(type)()).parse(page)
            #expect(try output.items(as: \(type).Item.self).map(\\.title) == ["Welcome"])
            #expect(output.requests.map(\\.url.href) == ["https://docs.example.org/more"])
        }

        """
    }
}

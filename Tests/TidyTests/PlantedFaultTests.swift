// Each tidy check must report a planted fault, and accept a similar valid input.
import Testing

/// A file's text with one rule broken, or nearly broken.
struct Planted: Sendable, CustomTestStringConvertible {
    let path: String
    let text: String
    /// The expected violations, in order.
    let rules: [String]

    init(_ path: String, _ text: String, _ rules: String...) {
        self.path = path
        self.text = text.hasSuffix("\n") ? text : text + "\n"
        self.rules = rules
    }

    var testDescription: String {
        let start = text.prefix(40).map { $0.isNewline || $0 == "\t" ? " " : $0 }
        return "\(path): \(String(start))"
    }
}

@Suite struct PlantedFaultTests {
    private static let engine = "Sources/MocraEngine/Engine.swift"
    private static let machine = "Sources/MocraFastPath/IO/PoolMachine.swift"
    private static let header = "#ifndef MOCRA_A_H\n#define MOCRA_A_H\n"
    /// A folder of one machine, spelled in two parts so that this file stays tidy.
    private static let home = "/ho" + "me/"

    private func rules(_ planted: Planted) -> [String] {
        Tidy.check(path: planted.path, text: planted.text).map(\.rule)
    }

    private static let portable = "Sources/Client/MocraClient/A.swift"
    private static let libc = "#if canImport(Glibc)\nimport Glibc\n#else\nimport Darwin\n#endif\n"

    @Test(
        "the source lint reports C, Glibc and Linux's calls in a portable target",
        arguments: [
            Planted(portable, "import Glibc", "portable"),
            Planted(portable, "#if canImport(Glibc)\nimport Glibc\n#endif", "portable"),
            Planted(portable, "import CNghttp2", "portable"),
            Planted(portable, "import MocraFastPath", "portable"),
            Planted(portable, "#if Client && os(Linux)\n#else\nimport MocraFastPath\n#endif", "portable"),
            Planted(portable, "#if Client && os(Linux)\nimport MocraFastPath\n#endif"),
            Planted(portable, libc + "let a = unsafe getrandom(&b, 1, 0)", "portable"),
            Planted(portable, libc + "let a = unsafe open(b, O_TMPFILE)", "portable"),
            Planted(portable, libc + "let a = unsafe open(b, O_RDONLY)"),
        ])
    func portability(_ planted: Planted) { #expect(rules(planted) == planted.rules) }

    @Test(
        "the source lint reports an import from a higher layer",
        arguments: [
            Planted(engine, "import CMocraIO", "arrow"),
            Planted(engine, "internal import NIOCore", "arrow"),
            Planted(engine, "public import ArgumentParser", "arrow"),
            Planted(engine, "@testable import MocraDemoSite", "arrow"),
            Planted(engine, "import CXXHash", "arrow"),
            Planted(engine, "import CPSL", "arrow"),
            Planted(engine, "import CMocraHTML", "arrow"),
            Planted(engine, "import CZstd", "arrow"),
            Planted(engine, "import CDeflate", "arrow"),
            Planted(engine, "import struct CMocraIO.mocra_span", "arrow"),
            Planted("Sources/MocraFastPath/URL/Url.swift", "import MocraEngine", "arrow"),
            Planted("Sources/MocraFastPath/URL/Url.swift", "import CMocraIO", "arrow"),
            Planted("Sources/MocraFastPath/IO/RingLoop.swift", "import NIOPosix", "arrow"),
            Planted("Sources/MocraFastPath/IO/RingLoop.swift", "import COpenSSL", "arrow"),
            Planted("Sources/MocraFastPath/IO/Fetcher.swift", "internal import Logging", "arrow"),
            Planted("Sources/Messaging/MocraMessaging/Queue/Queue.swift", "import HTTPTypes", "arrow"),
            Planted(
                "Sources/Messaging/MocraMessaging/Queue/Queue.swift", "import MocraFastPath", "arrow",
                "portable"),
            Planted(
                "Sources/Messaging/MocraMessaging/Queue/Queue.swift", "import FoundationEssentials", "arrow",
                "portable"),
            Planted(
                "Sources/Messaging/MocraMessaging/Queue/Queue.swift", "import CNghttp2", "arrow", "portable"),
            Planted("Sources/MocraFastPath/URL/Url.swift", "import MocraMessagingFoundation", "arrow"),
            Planted(
                "Sources/Messaging/MocraMessagingFoundation/A.swift", "public import Foundation"),
            Planted("Sources/Client/MocraFastPathObservability/A.swift", "import NIOCore", "arrow"),
            Planted(
                "Sources/Client/MocraFastPathObservability/A.swift", "import MocraFastPathTesting", "arrow"),
            Planted("Sources/Commands/MocraDemoSite/Site.swift", "import MocraEngine", "arrow"),
            Planted("Sources/Storage/MocraStore/Store.swift", "import MocraSinks", "arrow"),
            Planted("Sources/MocraEngine/Engine.swift", "import MocraBackup", "arrow"),
            Planted("Sources/Commands/mocra/Crawl.swift", "import CMocraIO", "arrow"),
            Planted("Tests/MocraEngineTests/A.swift", "import CMocraIO", "arrow"),
            Planted("Tests/MocraEngineTests/A.swift", "import NIOCore", "arrow"),
            Planted(engine, "import MocraFastPath"),
            Planted(engine, "// import CMocraIO"),
            Planted(engine, "let text = \"import CMocraIO\""),
            Planted("Sources/Parsing/MocraExtraction/Page.swift", "import CMocraHTML"),
            Planted("Sources/MocraFastPath/IO/RingLoop.swift", "internal import CMocraIO"),
            Planted("Sources/MocraFastPath/URL/Fingerprint.swift", "import CXXHash"),
            Planted("Sources/MocraFastPath/Envelope/Zstandard.swift", "import CZstd"),
            Planted("Sources/MocraFastPath/Envelope/FramePacker.swift", "import CDeflate"),
            Planted("Sources/MocraFastPath/Envelope/ContentHash.swift", "import COpenSSL"),
            Planted("Sources/MocraFastPath/URL/Domain.swift", "import CPSL"),
            Planted("Sources/Client/MocraFastPathObservability/A.swift", "public import Tracing"),
            Planted("Sources/MocraFastPath/IO/FetchHTTPTypes.swift", "public import HTTPTypes"),
            Planted("Sources/Commands/MocraDemoSite/Site.swift", "import NIOCore"),
            Planted("Tests/CMocraIOTests/A.swift", "import CMocraIO"),
        ])
    func importsPointDown(_ planted: Planted) {
        #expect(rules(planted) == planted.rules)
    }

    @Test(
        "the source lint reports a system header included outside its designated files",
        arguments: [
            Planted("Sources/CMocraIO/pool.c", "#include <liburing.h>", "arrow"),
            Planted("Sources/CMocraIO/pool.c", "int a = io_uring_submit(ring);", "arrow"),
            Planted("Sources/CMocraIO/pool.c", "int a = IORING_OP_SEND;", "arrow"),
            Planted("Sources/CMocraIO/pool.c", "#  include <openssl/ssl.h>", "arrow"),
            Planted("Sources/CMocraIO/pool.c", "#include <ares.h>", "arrow"),
            Planted("Sources/CMocraIO/pool.c", "#include <zlib.h>", "arrow"),
            Planted("Sources/CMocraIO/pool.c", "#include <libpsl.h>", "arrow"),
            Planted("Sources/CMocraIO/pool.c", "// io_uring_submit is the ring's."),
            Planted(
                "Sources/CMocraIO/drivers/ring.c", "#include <liburing.h>\nint a = io_uring_submit(ring);"),
            Planted("Sources/CMocraIO/tls/tls.c", "#include <openssl/ssl.h>"),
            Planted("Sources/CMocraIO/dns/dns_query.c", "#include <ares.h>"),
            Planted("Sources/CMocraIO/decoding/decode_zlib.c", "#include <zlib.h>"),
            Planted("Sources/System/CLibURing/shim.h", "#include <liburing.h>"),
        ])
    func systemLibrariesHaveOneFile(_ planted: Planted) {
        #expect(rules(planted) == planted.rules)
    }

    @Test(
        "the source lint reports long lines, long files, tabs and trailing spaces",
        arguments: [
            Planted(engine, "// " + String(repeating: "x", count: 108), "columns"),
            Planted(engine, "// " + String(repeating: "ä", count: 107)),
            Planted(engine, "let a = 1 ", "trailing space"),
            Planted(engine, "let a = 1\r", "trailing space"),
            Planted(engine, "\tlet a = 1", "tab"),
            Planted("Makefile", "all:\n\techo all"),
            Planted("Makefile", "all:\n\techo\tall", "tab"),
            Planted(engine, "let a = 1\n\n", "file end"),
            Planted(engine, String(repeating: "// a\n", count: 601), "file length"),
            Planted(engine, String(repeating: "// a\n", count: 600)),
            Planted(
                engine,
                "// tidy: longer than 600 lines because a table is.\n"
                    + String(repeating: "// a\n", count: 600)),
        ])
    func filesHaveAShape(_ planted: Planted) {
        #expect(rules(planted) == planted.rules)
    }

    private static let open = "Sources/MocraFastPath/IO/Fetcher.swift"

    @Test(arguments: [
        Planted(open, "public struct Fetcher {}", "documentation"),
        Planted(open, "// Not a doc comment.\npublic func fetch() {}", "documentation"),
        Planted(open, "/// Something else.\nlet a = 1\npublic let b = 1", "documentation"),
        Planted(open, "@inlinable public var count: Int { 1 }", "documentation"),
        Planted(
            open, "/// One.\n@inlinable public var a: Int { 1 }\n@inlinable public var b: Int { 1 }",
            "documentation"),
        Planted("Sources/Client/MocraFastPathTesting/Mock.swift", "public struct Mock {}", "documentation"),
        Planted(open, "    public init(\n        a: Int\n    ) {}", "documentation"),
        Planted(open, "/// What it is.\n@inlinable\n@_lifetime(copy self)\npublic mutating func a() {}"),
        Planted(open, "public static func == (left: A, right: A) -> Bool { true }"),
        Planted(open, "public var description: String { \"\" }"),
        Planted(open, "public import Synchronization"),
        Planted(open, "let text = \"public func a()\""),
        Planted(engine, "public struct Crawl {}"),
        Planted(open, "/// Why.\npublic enum Fault: Error {\n    case late\n}", "documentation"),
        Planted(open, "/// Why.\npublic enum Fault:\n    Error\n{\n    case late\n}", "documentation"),
        Planted(open, "/// A.\npublic indirect enum A {\n    indirect case a(A)\n}", "documentation"),
        Planted(
            open, "/// A.\npublic enum A {\n    // Not a doc comment.\n    case a\n    case b\n}",
            "documentation", "documentation"),
        Planted(
            open, "/// A.\npublic enum A {\n    /// B.\n    public enum B { }\n    case a\n}",
            "documentation"),
        Planted(
            open,
            "/// A.\npublic enum A {\n    /// One.\n    case a\n    enum Own {\n        case b\n    }\n}"),
        Planted(
            open,
            "/// A.\npublic enum A {\n    init() {\n        switch 1 {\n        case 1: self = .a\n"
                + "        }\n    }\n}"),
        Planted(open, "/// A.\npublic enum A {\n    /// Both.\n    case a, b\n}", "documentation"),
        Planted(open, "/// A.\npublic enum A {\n    /// A pair.\n    case a(Int, Int)\n}"),
        Planted(open, "enum Own {\n    case a, b\n}"),
        Planted(open, "/// A.\npublic enum A {\n    case hash\n}", "documentation"),
    ])
    func theSourceLintReportsAnUndocumentedPublicDeclaration(_ planted: Planted) {
        #expect(rules(planted) == planted.rules)
    }

    @Test("the source lint reports a file that does not end with a newline")
    func filesEndWithANewline() {
        #expect(Tidy.check(path: Self.engine, text: "let a = 1").map(\.rule) == ["file end"])
        #expect(Tidy.check(path: Self.engine, text: "").map(\.rule) == ["file end"])
    }

    private static func body(_ lines: Int) -> String {
        String(repeating: "    a += 1\n", count: lines)
    }

    @Test(
        "the source lint reports a function longer than 70 lines",
        arguments: [
            Planted(engine, "func f() {\n" + body(69) + "}", "function length"),
            Planted(engine, "func f() {\n" + body(68) + "}"),
            Planted(engine, "struct S {\nfunc f() {\n    g { $0.h(/\"/) }\n}\n" + body(90) + "}"),
            Planted(
                engine, "    @Test(arguments: [1]) func f() async {\n" + body(69) + "    }", "function length"
            ),
            Planted(engine, "public init(\n    a: Int\n) {\n" + body(69) + "}", "function length"),
            Planted(engine, "protocol P {\n    func f()\n    func g()\n}\nstruct S {\n" + body(90) + "}"),
            Planted(
                engine, "// tidy: longer than 70 lines because a table is.\nfunc f() {\n" + body(80) + "}"),
            Planted("Sources/CMocraIO/a.c", "int f(int a) {\n" + body(69) + "}", "function length"),
            Planted(
                "Sources/CMocraIO/a.c", "int f(int a) {\n" + body(68) + "}\nint g(void) {\n" + body(9) + "}"),
            Planted("Sources/CMocraIO/a.c", "static const int a[] = {\n" + body(90) + "};"),
        ])
    func functionsAreShort(_ planted: Planted) {
        #expect(rules(planted) == planted.rules)
    }

    @Test(
        "the source lint reports a state machine that uses a clock, I/O or randomness",
        arguments: [
            Planted(machine, "import Glibc", "machine"),
            Planted(machine, "let now = ContinuousClock.now", "machine"),
            Planted(machine, "let now = Date()", "machine"),
            Planted(machine, "let now = LoopInstant.now()", "machine"),
            Planted(
                "Sources/MocraEngine/Core/Runtime/Lane.swift", "frontier.hosts[host].served = 1", "machine"),
            Planted(machine, "let n = read(file, bytes, 3)", "machine"),
            Planted(machine, "let n = unsafe write(file, bytes, 3)", "machine"),
            Planted(machine, "let n = Int.random(in: 0..<3)", "machine"),
            Planted(machine, "Task { }", "machine"),
            Planted(machine, "mutating func read(_ bytes: Int) -> Action { .none }"),
            Planted(machine, "let n = buffer.read(3)  // read( is a method here"),
            Planted("Sources/MocraFastPath/IO/Pool.swift", "let now = ContinuousClock.now"),
            Planted("Tests/MocraFastPathTests/PoolMachineTests.swift", "let now = ContinuousClock.now"),
            Planted("Sources/CMocraIO/pool/pool_machine.c", "#include <time.h>", "machine"),
            Planted("Sources/CMocraIO/pool/pool_machine.c", "#include <sys/socket.h>", "machine"),
            Planted(
                "Sources/CMocraIO/pool/pool_machine.c", "    clock_gettime(CLOCK_MONOTONIC, &now);", "machine"
            ),
            Planted("Sources/CMocraIO/pool/pool_machine.c", "    int n = socket(1, 2, 3);", "machine"),
            Planted(
                "Sources/CMocraIO/pool/pool_machine.c", "    uint64_t time = input->time; free(malloc(4));"),
        ])
    func machinesArePure(_ planted: Planted) {
        #expect(rules(planted) == planted.rules)
    }

    @Test(
        "the source lint reports to-do marks, closures in a Mutex, sleeps in tests and local paths",
        arguments: [
            Planted(engine, "// TO" + "DO: finish", "unfinished"),
            Planted(engine, "/* a\n FIX" + "ME */", "unfinished"),
            Planted("scripts/test", "echo a # XX" + "X", "unfinished"),
            Planted(engine, "let a: Mutex<(Int, @Sendable () -> Void)?> = Mutex(nil)", "locked closure"),
            Planted(engine, "let a = Mutex<[@Sendable () -> Void]>([])"),
            Planted(engine, "let xxxTodo = 1  // a todo list"),
            Planted("Package.swift", "    .unsafeFlags([\"-O\"])", "unsafe flags"),
            Planted("Package.swift", "// no unsafeFlags"),
            Planted("Tests/MocraEngineTests/A.swift", "    try await Task.sleep(for: .seconds(1))", "sleep"),
            Planted("Tests/MocraEngineTests/A.swift", "    usleep(3)", "sleep"),
            Planted("Tests/MocraEngineTests/A.swift", "    // tidy: allow sleep because slow\n    usleep(3)"),
            Planted("Sources/Commands/MocraDemoSite/A.swift", "    usleep(3)"),
            Planted(engine, "let path = \"" + home + "me/file\"", "machine path"),
            Planted("scripts/test", "cd " + home + "me", "machine path"),
            Planted(engine, "let path = \"/etc/ssl\", url = \"http://a" + home + "me\""),
            Planted(engine, "let path = \"" + home + "a\"  // tidy: allow machine path because a URL"),
        ])
    func nothingIsLeftBehind(_ planted: Planted) {
        #expect(rules(planted) == planted.rules)
    }

    @Test(
        "the source lint reports @unchecked Sendable unless a comment says what protects the type",
        arguments: [
            Planted(engine, "final class A: @unchecked Sendable {}", "unchecked Sendable"),
            Planted(engine, "// Fast.\nfinal class A: @unchecked Sendable {}", "unchecked Sendable"),
            Planted(
                engine, "// The lock guards it.\n\nfinal class A: @unchecked Sendable {}",
                "unchecked Sendable"),
            Planted(engine, "final class A: @unchecked Sendable {}  // guarded by `lock`"),
            Planted(engine, "// Confined to its loop.\n@frozen\nfinal class A: @unchecked Sendable {}"),
        ])
    func promisesNameTheirGuard(_ planted: Planted) {
        #expect(rules(planted) == planted.rules)
    }

    @Test(
        "the source lint reports a C header without the right include guard",
        arguments: [
            Planted("Sources/CMocraIO/a.h", "int a;", "include guard"),
            Planted("Sources/CMocraIO/b.h", header + "#endif", "include guard"),
            Planted("Sources/CMocraIO/a.h", header + "int a;", "include guard"),
            Planted("Sources/CMocraIO/a.h", "// What.\n" + header + "int a;\n#endif"),
        ])
    func headersAreGuarded(_ planted: Planted) {
        #expect(rules(planted) == planted.rules)
    }

    @Test(
        "the source lint reports an invalid row of the C error table",
        arguments: [
            Planted("mocra_error.h", "    X(1, A, \"dns\", true, \"a\") \\"),
            Planted("mocra_error.h", "    X(1, A, \"weather\", true, \"a\") \\", "error table"),
            Planted(
                "mocra_error.h", "    X(1, A, \"dns\", true, \"a\") \\\n    X(1, B, \"dns\", true, \"b\") \\",
                "error table"),
            Planted("mocra_error.h", "    X(a, A, \"dns\", true, \"a\") \\", "error table"),
            Planted("mocra_error.h", "// no rows", "error table"),
        ])
    func errorsHaveAKind(_ planted: Planted) {
        let source = SourceText(path: planted.path, text: planted.text)
        #expect(HeaderChecks.errorTable(source).map(\.rule).first == planted.rules.first)
    }
}

// Compiles a small C driver for a peer that is a library.
internal import Glibc

/// A program from `perf/peers`, compiled into a temporary folder that `deinit` removes.
final class CompiledPeer {
    /// A source file and the library that it needs.
    struct Source {
        var file: String
        /// The library's name for `-l`.
        var library: String
        /// The library's name for messages.
        var name: String
        /// The header whose absence means that the library is missing.
        var header: String
        /// Debian's package.
        var package: String
        /// An additional include directory.
        var folder = "/usr/include"

        static let curl = Source(
            file: "curl_multi.c", library: "curl", name: "libcurl", header: "curl/curl.h",
            package: "libcurl4-openssl-dev")
        static let msgpack = Source(
            file: "msgpack_codec.c", library: "msgpackc", name: "msgpack-c", header: "msgpack.h",
            package: "libmsgpack-dev")
        static let libxml2 = Source(
            file: "libxml_links.c", library: "xml2", name: "libxml2", header: "libxml/HTMLparser.h",
            package: "libxml2-dev", folder: "/usr/include/libxml2")
        static let kafka = Source(
            file: "kafka_queue.c", library: "rdkafka", name: "librdkafka", header: "librdkafka/rdkafka.h",
            package: "librdkafka-dev")
        static let nats = Source(
            file: "nats_queue.c", library: "nats", name: "libnats", header: "nats/nats.h",
            package: "libnats-dev")
    }

    let program: String
    private let folder: String

    /// Where `make install` puts the sources, or the checkout that this program was built in.
    static var defaultSources: String {
        let installed = ProcessFacts.programs + "/../share/mocra/peers"
        let candidates = [installed, ProcessFacts.programs + "/../../../perf/peers", "perf/peers"]
        return candidates.first { unsafe access($0, R_OK) == 0 } ?? installed
    }

    /// `sources` is the folder that the sources are in.
    init(_ source: Source, in sources: String?) throws {
        let path = "\(sources ?? Self.defaultSources)/\(source.file)"
        guard unsafe access(path, R_OK) == 0 else {
            throw BenchFailure("\(path) not found: install with `make install`, or set --peer-folder")
        }
        guard let compiler = ChildProcess.find("cc") else {
            throw BenchFailure("cc is missing, and is needed for \(path): install Debian's package gcc")
        }
        var name = Array("\(Self.temporary)/mocra-peer-XXXXXX".utf8CString)
        guard unsafe mkdtemp(&name) != nil else {
            throw BenchFailure(
                "a directory in \(Self.temporary) could not be created: \(ChildProcess.errorText(errno))")
        }
        folder = String(decoding: name.dropLast().map { UInt8(bitPattern: $0) }, as: UTF8.self)
        program = "\(folder)/peer"
        let run = try ChildProcess.run(
            [
                compiler, "-std=gnu17", "-O2", "-idirafter", source.folder, path, "-l\(source.library)", "-o",
                program,
            ])
        guard run.code == 0 else {
            let isMissing = run.output.contains(source.header) || run.output.contains("-l\(source.library)")
            throw BenchFailure(
                isMissing
                    ? "\(source.name) is missing: install Debian's package \(source.package)"
                    : "\(path) could not be compiled: \(run.output)")
        }
    }

    static var temporary: String {
        unsafe getenv("TMPDIR").map { unsafe String(cString: $0) } ?? "/tmp"
    }

    deinit {
        unsafe unlink(program)
        unsafe rmdir(folder)
    }
}

// A job as JSON: one member for each option, named after its flag.
internal import Foundation
internal import MocraEngine

extension CrawlJob {
    private static let version: Int = 1
    private static let versionMember: String = "version"
    private static let movedMember: String = "moved_crawl"

    /// A member's value, whatever the option expects.
    private struct Member: Decodable {
        /// Nil for null and false.
        var value: JobOption.Value?
        var isValid: Bool = true

        init(from decoder: any Decoder) throws {
            let container = try decoder.singleValueContainer()
            // Each failed attempt only rules out one kind of value.
            if container.decodeNil() {
                value = nil
            } else if let isOn = try? container.decode(Bool.self) {
                value = isOn ? .on : nil
            } else if let number = try? container.decode(Int.self) {
                value = .text("\(number)")
            } else if let text = try? container.decode(String.self) {
                value = .text(text)
            } else if let texts = try? container.decode([String].self) {
                value = .texts(texts)
            } else {
                isValid = false
            }
        }
    }

    /// Reads a job file. It opens none of the files that the job names.
    init(file bytes: [UInt8]) throws(JobRefusal) {
        self.init()
        var members: [String: Member]
        do {
            members = try JSONDecoder().decode([String: Member].self, from: Data(bytes))
        } catch {
            throw JobRefusal(
                "a job is one JSON object, as mocra crawl --print-job prints it\(Self.cause(bytes))")
        }
        // The decoder keeps one of two members in silence.
        var known: Set<String> = []
        let names = (try? JSONDocument(String(decoding: bytes, as: UTF8.self)))?.root.names ?? []
        if let repeated = names.first(where: { !known.insert($0).inserted }) {
            throw JobRefusal(
                "\(String(repeated.prefix(60)).debugDescription) occurs twice: keep one, with an array for"
                    + " several values")
        }
        if let version = members.removeValue(forKey: Self.versionMember),
            version.value != .text("\(Self.version)")
        {
            throw JobRefusal("version: this mocra reads jobs of version \(Self.version)")
        }
        if let moved = members.removeValue(forKey: Self.movedMember) {
            guard case .text(let upload)? = moved.value else {
                throw JobRefusal("\(Self.movedMember): accepted: upload:ID")
            }
            movedCrawl = upload
        }
        for (name, member) in members.sorted(by: { $0.key < $1.key }) {
            let option = try Self.option(named: name)
            guard member.isValid, member.value.map({ option.set($0, in: &self) }) ?? true else {
                throw JobRefusal("\(name): accepted: \(Self.accepted(by: option.field))")
            }
        }
    }

    /// The job file, with one member on each line.
    var file: String {
        var lines = ["  \"\(Self.versionMember)\": \(Self.version)"]
        for option in JobOption.all {
            var writer = JSONWriter()
            switch option.value(in: self) {
            case .text(let text)?: writer.string(text)
            case .texts(let texts)?:
                writer.beginArray()
                for text in texts { writer.string(text) }
                writer.endArray()
            case .on?: writer.bool(true)
            case nil: continue
            }
            lines.append("  \"\(option.member)\": \(String(decoding: writer.bytes, as: UTF8.self))")
        }
        if let movedCrawl { lines.append("  \"\(Self.movedMember)\": \"\(movedCrawl)\"") }
        return "{\n" + lines.joined(separator: ",\n") + "\n}"
    }

    private static func option(named member: String) throws(JobRefusal) -> JobOption {
        let shown = String(member.prefix(60)).debugDescription
        guard let option = JobOption.all.first(where: { $0.member == member }) else {
            let nearest = EditDistance.nearest(to: member, among: JobOption.all.map(\.member))
            throw JobRefusal("unknown option \(shown)" + (nearest.map { "; did you mean \($0)?" } ?? ""))
        }
        if case .command = option.field {
            throw JobRefusal("\(option.flag) is no part of a job: \(option.refusal ?? "pass it as a flag")")
        }
        return option
    }

    private static func accepted(by field: JobOption.Field) -> String {
        switch field {
        case .text: "a string or an integer"
        case .texts: "a string, or an array of strings"
        case .flag, .command: "true or false"
        }
    }

    /// Where the JSON is malformed, if it is.
    private static func cause(_ bytes: [UInt8]) -> String {
        do {
            _ = try JSONDocument(String(decoding: bytes, as: UTF8.self))
            return ""
        } catch {
            return ": \(error)"
        }
    }
}

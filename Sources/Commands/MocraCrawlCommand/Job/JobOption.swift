internal import MocraEngine

/// One option of `mocra crawl`: where a job keeps it, what a resume does with it, and where it may run.
struct JobOption: Sendable {
    typealias Path<Value> = any WritableKeyPath<CrawlJob, Value> & Sendable

    enum Field: Sendable {
        case text(Path<String?>)
        case texts(Path<[String]>)
        case flag(Path<Bool>)
        /// The option concerns the process that has the command line, and is no part of a job.
        case command(isGiven: @Sendable (CrawlCommand) -> Bool)
    }

    /// An option's value in a job that sets it.
    enum Value: Equatable {
        case text(String)
        case texts([String])
        case on
    }

    /// What becomes of the stored value when a crawl resumes.
    enum Resume: Sendable {
        /// It stays, unless the option is given again.
        case replaces
        /// New values are added to it.
        case adds
        /// As `adds`, but a new value replaces one with the same name.
        case replacesByName(@Sendable (String) -> String)
        /// Nothing is stored: the option applies to one start.
        case once
    }

    /// What an option has no effect without.
    struct Need: Sendable {
        let text: String
        let isMet: @Sendable (CrawlPlan, CrawlOutputs) -> Bool
    }

    /// The flag without its dashes.
    let name: String
    let field: Field
    var resume: Resume = .replaces
    /// The configuration key that it sets, and the key's value for an option that takes none.
    var key: String?
    var keyValue: String = "true"
    /// Why no node takes it. `JobPolicy` decides about the options that set a key.
    var refusal: String?
    /// Why a sharded run cannot take it.
    var shardRefusal: String?
    var need: Need?
    /// The options that refuse it.
    var conflicts: [String] = []
    /// The key whose files it adds to.
    var listKey: String?
    /// Its value on a command line, for an option that `requestedJob` does not copy itself.
    var given: (@Sendable (CrawlCommand) -> Value?)?

    var changedKey: String? { key ?? listKey }

    var flag: String { name == Self.urlsName ? "a URL" : "--" + name }

    /// Its member in a job file.
    var member: String { name == "cookie-file" ? "cookie_data" : name.replacing("-", with: "_") }

    static let urlsName: String = "urls"

    /// Nil if the job does not set it.
    func value(in job: CrawlJob) -> Value? {
        switch field {
        case .text(let path): job[keyPath: path].map(Value.text)
        case .texts(let path): job[keyPath: path].isEmpty ? nil : .texts(job[keyPath: path])
        case .flag(let path): job[keyPath: path] ? .on : nil
        case .command: nil
        }
    }

    /// Returns false if the value is of another kind. One text is also a list.
    @discardableResult
    func set(_ value: Value, in job: inout CrawlJob) -> Bool {
        switch (field, value) {
        case (.text(let path), .text(let text)): job[keyPath: path] = text
        case (.texts(let path), .text(let text)): job[keyPath: path] = [text]
        case (.texts(let path), .texts(let texts)): if !texts.isEmpty { job[keyPath: path] = texts }
        case (.flag(let path), .on): job[keyPath: path] = true
        default: return false
        }
        return true
    }

    /// Removes the option from a job that sets it.
    func clear(in job: inout CrawlJob) {
        switch field {
        case .text(let path): job[keyPath: path] = nil
        case .texts(let path): job[keyPath: path] = []
        case .flag(let path): job[keyPath: path] = false
        case .command: break
        }
    }

    /// The value that it gives its configuration key. Nil if the job does not set it.
    func setting(in job: CrawlJob) -> String? {
        switch value(in: job) {
        case .text(let text)?: text
        case .texts(let texts)?: texts.joined(separator: " ")
        case .on?: keyValue
        case nil: nil
        }
    }

    func merge(_ earlier: CrawlJob, into job: inout CrawlJob) {
        guard let old = value(in: earlier) else { return }
        switch (resume, old, value(in: job)) {
        case (_, _, nil): set(old, in: &job)
        case (.adds, .texts(let old), .texts(let new)?): set(.texts(old.adding(new)), in: &job)
        case (.replacesByName(let name), .texts(let old), .texts(let new)?):
            let names = Set(new.map(name))
            set(.texts(old.filter { !names.contains(name($0)) } + new), in: &job)
        default: break
        }
    }

    static func headerName(_ line: String) -> String { line.prefix { $0 != ":" }.lowercased() }
}

extension JobOption {
    init(
        _ name: String, _ field: Field, _ resume: Resume = .replaces, key: String? = nil,
        addsTo listKey: String? = nil, keyValue: String = "true", notOnNode refusal: String? = nil,
        notWithShards shardRefusal: String? = nil,
        needs need: Need? = nil, notWith conflicts: [String] = []
    ) {
        self.init(
            name: name, field: field, resume: resume, key: key, keyValue: keyValue, refusal: refusal,
            shardRefusal: shardRefusal, need: need, conflicts: conflicts, listKey: listKey)
    }

    /// An option that only sets a key, and so needs no other code than its row and its declaration.
    init(
        _ name: String, sets key: String, needs need: Need? = nil, notWith conflicts: [String] = [],
        given: @escaping @Sendable (CrawlCommand) -> String?
    ) {
        self.init(name, .text(\.plan[option: name]), key: key, needs: need, notWith: conflicts)
        self.given = { given($0).map(Value.text) }
    }

    /// The same for a flag, which gives its key `value`.
    init(
        _ name: String, sets key: String, to value: String = "true", needs need: Need? = nil,
        notWith conflicts: [String] = [], given: @escaping @Sendable (CrawlCommand) -> Bool
    ) {
        self.init(
            name, .flag(\.plan[option: name].isOn), key: key, keyValue: value, needs: need, notWith: conflicts
        )
        self.given = { given($0) ? .on : nil }
    }

    /// The same for an option that can be repeated. Its key separates the values by spaces.
    init(
        _ name: String, _ resume: Resume = .replaces, sets key: String, needs need: Need? = nil,
        notWith conflicts: [String] = [], given: @escaping @Sendable (CrawlCommand) -> [String]
    ) {
        self.init(name, .texts(\.plan[option: name].words), resume, key: key, needs: need, notWith: conflicts)
        self.given = { .texts(given($0)) }
    }

    /// An option that is no part of a job. With a refusal, a command that has it cannot become one.
    init(
        _ name: String, _ resume: Resume = .once, notOnNode refusal: String? = nil,
        isGiven: @escaping @Sendable (CrawlCommand) -> Bool
    ) {
        self.init(name, .command(isGiven: isGiven), resume, notOnNode: refusal)
    }
}

extension JobOption: JSONRepresentable {
    /// Its row in the reference.
    func writeJSON(to writer: inout JSONWriter) {
        writer.beginObject()
        writer.field("name", name)
        switch field {
        case .text: writer.field("kind", "text")
        case .texts: writer.field("kind", "list")
        case .flag: writer.field("kind", "flag")
        case .command: writer.field("kind", "command")
        }
        writer.field("member", member)
        switch resume {
        case .replaces: writer.field("resume", "replaces")
        case .adds: writer.field("resume", "adds")
        case .replacesByName: writer.field("resume", "replaces by name")
        case .once: writer.field("resume", "not stored")
        }
        writer.field("conflicts", conflicts)
        writer.field("needs", need?.text)
        writer.field("node_refusal", refusal)
        writer.field("node_limit", key.flatMap(JobPolicy.limit))
        writer.field("shard_refusal", shardRefusal)
        writer.endObject()
    }
}

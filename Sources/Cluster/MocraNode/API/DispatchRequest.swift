import MocraEngine

/// The body of `POST /tasks/dispatch`, which is also the plain form of a task on a broker.
extension RunOrder {
    private static let name = APISchema.text(APIBody.textMax)
    private static let members: [APISchema.Member] = [
        .init("module", .several(.string)), .init("account", name, isRequired: false),
        .init("platform", name, isRequired: false),
        .init("priority", .integer(-1_000...1_000), isRequired: false),
        .init("run_id", name, isRequired: false), .init("meta", .map(.scalar), isRequired: false),
        .init("idempotency_key", name, isRequired: false),
        .init("seeds", .several(.string), isRequired: false), .init("step", name, isRequired: false),
        .init("input", .anything, isRequired: false),
    ]

    static let schema = APISchema.object(members)
    static let fields = members.map(\.name)

    init(_ body: APIBody) throws(APIError) {
        self.init(modules: try body.texts("module"))
        guard !modules.isEmpty else {
            throw APIError(400, "field", "module is required", hint: "for example {\"module\": \"books\"}")
        }
        account = try body.text("account") ?? ""
        platform = try body.text("platform") ?? ""
        priority = try body.number("priority", -1_000...1_000) ?? 0
        meta = try body.map("meta")
        // The caller's own name for the run serves as an idempotency key.
        let (key, name) = (try body.text("idempotency_key"), try body.text("run_id"))
        idempotencyKey = key ?? name.map { "run " + $0 }
        let seeds = try body.texts("seeds")
        let step = try body.text("step")
        let input = try body.json("input")
        // An empty list must not start the module's whole crawl instead.
        if seeds.isEmpty, try body.json("seeds") != nil {
            throw APIError(400, "field", "seeds is empty", hint: "list at least one URL, or omit seeds")
        }
        if !seeds.isEmpty || step != nil || input != nil {
            task = TaskInput(seeds: seeds, step: step, input: input)
        }
    }
}

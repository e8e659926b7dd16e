import MocraFastPath

extension CompiledModule {
    /// Errors: the first `ModuleError` that is found.
    convenience init<M: Module>(_ module: M) throws(ModuleError) {
        try self.init(ModuleParts(module))
    }

    /// Validates the module, and makes its steps report what its `ChangeTracking` needs.
    ///
    /// Errors: the first `ModuleError` that is found.
    convenience init(_ module: ModuleParts) throws(ModuleError) {
        try self.init(module) { step in module.options.changes.map { step.trackingChanges($0.rules) } ?? step
        }
    }
}

extension ErasedNode {
    /// The step of a module that tracks changes: it reports validators and a reading, and does not see 304
    /// responses.
    fileprivate func trackingChanges(_ rules: ComparisonRules) -> ErasedNode {
        var outer = self
        outer.parse = { [parse] response, context in
            var output = try await parse(response, context)
            output.notes[.validators] = Validators(response)
            if output.notes[.reading] == nil {
                output.notes[.reading] = PageReading(
                    startOf: response, rules, last: context.notes[.lastReading])
            }
            return output
        }
        outer.handleStatus = { [handleStatus] response, context in
            guard response.status == 304, !Validators.areSet(in: response.request) else {
                return try await handleStatus(response, context)
            }
            var output = NodeOutput()
            output.notes[flag: .skipsReview] = true
            return output
        }
        return outer
    }
}

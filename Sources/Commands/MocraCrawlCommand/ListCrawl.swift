// What `--list` cannot be combined with, and the fields of its rows.
internal import MocraEngine

extension CrawlPlan {
    /// Refuses the flags that would give an input more or less than one row.
    func checkList() throws {
        guard isList == true else { return }
        guard changes?.revisit == nil else {
            throw ExitError(
                ExitError.wrongUse,
                "--list fetches each input once a pass: replace --revisit with --changes and --every")
        }
        var job = CrawlJob(plan: self)
        // A list has depth 0 anyway, and a link check can leave links out.
        if depth.flatMap({ Int($0) }) == 0 { job.plan.depth = nil }
        if checksLinks {
            job.plan.exclude = nil
            job.plan.excludeLists = nil
        }
        if let flag = job.conflict(with: "list")?.flag {
            throw ExitError(
                ExitError.wrongUse, "--list follows no links and writes one row for each input: omit \(flag)")
        }
        if let taken = (select ?? []).map(SiteField.name(in:)).first(where: ListModule.itemFields.contains) {
            throw ExitError(ExitError.wrongUse, "--select: --list writes \(taken); choose another name")
        }
    }

    /// Refuses seeds of another kind than those of the stored crawl.
    func checkResumingList(_ earlier: CrawlPlan) throws {
        if isList == true, earlier.isList != true {
            throw ExitError(
                ExitError.wrongUse, "the stored crawl is not a list: omit --list, or start again with --fresh"
            )
        }
        if earlier.isList == true, isList != true, !starts.isEmpty {
            throw ExitError(ExitError.wrongUse, "the stored crawl is a list, and takes no other seeds")
        }
        // The seeds would replace the module's, whose hosts would then leave the scope.
        if earlier.module != nil, earlier.starts.isEmpty, !starts.isEmpty {
            throw ExitError(
                ExitError.wrongUse,
                "the stored crawl began at its module's start: omit URLs and --from, or start again with"
                    + " --fresh")
        }
    }

    /// The pipe that the crawl reads while it runs. Nil if its list is copied first: `--cookie` and a
    /// module need all hosts in advance, and a stored copy must be compared with the whole list.
    func pipe(of list: StartList) -> PipedInputs? {
        guard isList == true, seedFiles == nil, module == nil else { return nil }
        guard !list.seeds.isEmpty else { return PipedInputs() }
        return cookies?.pairs.isEmpty == false ? nil : list.pipe
    }

    /// The fields that every item may have.
    var standardFields: [String] { isList == true ? ListModule.itemFields : SiteModule.itemFields }
}

extension RunSummary {
    private static let pipeName: String = "standard input"

    var hasUnreadPipe: Bool {
        warnings.contains { $0.code == "seeds_waiting" && $0.subject == Self.pipeName }
    }

    /// Says where a crawl has stopped reading its pipe, unless that was the pipe's end.
    mutating func note(_ pipe: PipedInputs.Progress, state: String?) {
        for warning in pipe.warnings { Terminal.printError("mocra: standard input: \(warning)") }
        guard pipe.wasAsked, !pipe.isComplete else { return }
        let example: String =
            pipe.failure.map { "\($0)" } ?? (pipe.line > 0 ? "" : "that of an earlier start")
        let again = state.map { "mocra crawl --resume \($0) --from - --list, which skips those that it has" }
        progress.add(
            CrawlWarning(
                "seeds_waiting", subject: Self.pipeName, example: example,
                cause: "the list was not read to its end"
                    + (pipe.line > 0 ? ", but to line \(pipe.line)" : ""),
                remedy: "pipe the inputs to " + (again ?? "another crawl")))
    }
}

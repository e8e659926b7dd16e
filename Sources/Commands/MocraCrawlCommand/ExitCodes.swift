// The exit code for each result and error of the engine.
internal import MocraEngine
internal import MocraFastPath

extension RunSummary {
    /// The process's exit code for this result.
    package var exitCode: Int32 {
        switch outcome {
        // No page succeeded, which a script that uses the output must notice.
        case .completed where statusClasses[2] + (progress.changes?.notModified ?? 0) == 0: ExitError.failed
        case .completed where warnings.contains(where: { $0.code == "output_kept" }): ExitError.failed
        case .completed where ledger.dead > 0 || itemsRefused > 0: ExitError.deadLetters
        case .completed: warnings.contains { $0.severity == .limit } ? ExitError.limited : ExitError.done
        // Work remains for a resume.
        case .suspended: ExitError.limited
        case .limited: ExitError.limited
        case .stopped: ExitError.interrupted
        case .cancelled: ExitError.forced
        }
    }

    /// Turns a `code` of 0 into 3 after a certain loss, and with `--strict` after a possible one.
    package func exitCode(_ code: Int32, isStrict: Bool) -> Int32 {
        let hasLoss: Bool = warnings.contains { isStrict ? $0.mayMeanLoss : $0.lossClass == .certainLoss }
        return code == ExitError.done && hasLoss ? ExitError.deadLetters : code
    }
}

extension SinkError {
    package var exitCode: Int32 {
        switch self {
        case .diskFull: ExitError.disk
        case .cannotOpen, .closedPipe, .stalled, .cannotWrite, .closed, .changed, .unfit, .refused:
            ExitError.failed
        }
    }
}

extension EngineError {
    package var exitCode: Int32 {
        switch self {
        case .sink(let error): error.exitCode
        case .store(let error): error.exitCode
        case .fetcher(let error): error.isWrongUse ? ExitError.wrongUse : ExitError.failed
        case .configuration, .module: ExitError.wrongUse
        case .noModules, .moduleStep, .ledger, .stuck, .descriptors, .alreadyRun: ExitError.failed
        }
    }
}

extension StoreError {
    package var exitCode: Int32 {
        switch self {
        case .locked, .format, .foreign: ExitError.wrongUse
        case .corrupt, .full, .nearlyFull, .readOnly, .io: ExitError.disk
        case .closed: ExitError.failed
        }
    }
}

extension FetchError {
    /// Whether the error is in the arguments or the configuration, rather than the network or the kernel.
    package var isWrongUse: Bool { kind == .config && code != "RING_UNAVAILABLE" }
}

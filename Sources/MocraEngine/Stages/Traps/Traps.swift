import MocraFastPath

/// Notices parts of a site that generate URLs without new content.
final class Traps: Feature {
    /// Nil without the trap guard, and if no module follows links.
    init?(_ context: FeatureContext) {
        guard context.limits.frontier.guardsTraps, !context.modules.allSatisfy({ $0.has(.ignoresLinks) })
        else { return nil }
    }

    func addStages(to pipeline: Pipeline) {
        let stage = TrapStage()
        pipeline.document.append(stage)
        pipeline.verdict.append(stage)
    }
}

/// Shows a host's `TrapGuardMachine` the pages that it asks for, and reports the URLs that it refuses.
private final class TrapStage: ResponseStage, VerdictStage {
    /// A larger page would hold the lane for more than a millisecond, and no trap makes them.
    private static let bodyBytesMax: Int = 1 << 20

    /// The pages that have been read. Those without new text have a value.
    private var repetitions: PageNotes<TrapGuardMachine.Repetition?> = PageNotes()

    func inspect(_ response: borrowing Response, _ attempt: Attempt) -> StageResult {
        guard attempt.entry.isTextWanted, case .none = repetitions[attempt.id] else { return .next }
        let url = attempt.url
        let parent = attempt.page.parent
        let text = Self.text(of: response)
        let reading = attempt.host.update { $0.traps?.read(url, text, parent: parent) }
        repetitions[attempt.id] = .some(reading?.repetition)
        Self.store(reading?.finding, attempt.host)
        return .next
    }

    func review(_ verdict: Verdict, _ attempt: Attempt) -> Verdict {
        switch verdict {
        case .commit where attempt.entry.isTextWanted: watchLinks(of: attempt)
        case .filter(.trap) where attempt.rules?.reach.carriesWork != true:
            attempt.gaps.add(.trap(attempt.url, isPersistent: attempt.services.policy.isResumable))
        default: break
        }
        return verdict
    }

    /// Tells the guard if a page without new text turns out to have discovered URLs.
    private func watchLinks(of attempt: Attempt) {
        guard case let repetition?? = repetitions[attempt.id], let parent = attempt.page.parent else {
            return
        }
        let url = attempt.url
        let depth = attempt.entry.depth
        let host = attempt.host
        attempt.onDiscovery = { discovered in
            let shape = URLShape(url)
            // A trap may alternate between the names of one site.
            guard discovered.contains(where: { $0.host == url.host || URLShape($0) == shape }) else { return }
            Self.store(
                host.update { $0.traps?.generated(by: url, repetition, parent: parent, depth: depth) }, host)
        }
    }

    /// The page's text. It is empty for a large or non-HTML page, which the guard then counts as new.
    private static func text(of response: borrowing Response) -> PageText {
        guard response.isHTML, response.bodyBytes <= bodyBytesMax else { return PageText() }
        return response.withBody { body in
            unsafe body.withUnsafeBytes { bytes in
                unsafe PageText(bytes.bindMemory(to: UInt8.self).span, of: response.url)
            }
        }
    }

    private static func store(_ finding: TrapGuardMachine.Finding?, _ host: HostControl) {
        guard let finding else { return }
        host.store { host in
            switch finding {
            case .closed(let shape):
                host.closedShapes.append(shape)
                host.suspects[shape] = nil
            case .suspected(let shapes):
                for (shape, repeats) in shapes {
                    if repeats < TrapGuardMachine.findingGap {
                        host.suspects[shape] = nil
                    } else if host.suspects[shape] != nil || host.suspects.count < StoredHost.suspectsMax {
                        host.suspects[shape] = repeats
                    }
                }
            }
        }
    }
}

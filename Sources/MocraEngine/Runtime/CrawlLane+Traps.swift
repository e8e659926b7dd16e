// Shows the trap guard of a host the pages that it asks for.
// Must not know when it asks nor what it makes of them: that is TrapGuardMachine's.

import MocraFastPath

extension CrawlLane {
    /// Reads a page for the trap guard, if that wants it.
    func showTrapGuard(_ id: RequestID, _ response: borrowing Response) {
        guard frontier.entry(id).isTextWanted else { return }
        var text = PageText()
        // A larger page would hold the lane for more than a millisecond. No trap makes them, and what is no
        // HTML has no links: both count as new.
        if response.isHTML, response.bodyBytes <= 1 << 20 {
            text = response.withBody { body in
                unsafe body.withUnsafeBytes { bytes in
                    unsafe PageText(bytes.bindMemory(to: UInt8.self).span, of: response.url)
                }
            }
        }
        if let finding = frontier.pageRead(id, text) { persist(finding, of: response.url) }
    }

    /// Tells the trap guard which URLs a page without new text has discovered.
    func showTrapGuard(_ id: RequestID, discovered: [WebURL]) {
        let url = frontier.entry(id).url
        let shape = URLShape(url)
        // A trap may alternate between the names of one site.
        guard discovered.contains(where: { $0.host == url.host || URLShape($0) == shape }) else { return }
        if let finding = frontier.pageGenerated(id) { persist(finding, of: url) }
    }

    private func persist(_ finding: TrapGuardMachine.Finding, of url: WebURL) {
        commitPath.updateHost(String(url.host), &frontier) { host in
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

internal import Foundation
internal import MocraEngine

extension MovedFolder {
    /// Earlier versions did not store the state's place. If it was copied together with an output, the same
    /// database is at the same relative place from the original output.
    static func original(of state: String, outputs: [String]) -> String? {
        let own = URL(fileURLWithPath: state).standardized.path
        let names = own.split(separator: "/")
        let identity = "/store/IDENTITY"
        for output in outputs where output.hasPrefix("/") {
            let folders = output.split(separator: "/").dropLast()
            let homes = folders.indices.reversed().flatMap { last in
                names.indices.map { "/" + (Array(folders[...last]) + names[$0...]).joined(separator: "/") }
            }
            let nearest = homes.first {
                FileManager.default.contentsEqual(atPath: $0 + identity, andPath: own + identity)
            }
            guard let nearest, let moved = Relocation(from: nearest, to: own)?.path(for: output) else {
                continue
            }
            if hasFiles(moved) { return nearest }
        }
        return nil
    }
}

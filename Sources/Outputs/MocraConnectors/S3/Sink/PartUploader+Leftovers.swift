internal import MocraConfiguration

extension PartUploader {
    /// Begins a run or continues the one in the spool directory, and returns the next part's number. Blocks.
    ///
    /// - Parameter recover: Gets each part that an earlier process left on the disk, in order.
    func begin(
        isResuming: Bool,
        recover: (_ part: Int, _ name: String, _ isUploaded: Bool) throws(SinkError) -> Void
    ) throws(SinkError) -> Int {
        guard isResuming, let uploaded = try resume() else {
            try begin()
            return 1
        }
        let names: PartNames = names
        let left: [(Int, String)] = try spool.files().compactMap { name in
            names.part(named: name).map { ($0, name) }
        }
        for (part, name) in left.sorted(by: <) { try recover(part, name, uploaded.contains(part)) }
        return (uploaded.union(left.map(\.0)).max() ?? 0) + 1
    }
}

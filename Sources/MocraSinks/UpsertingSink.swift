/// A database sink that can keep one current row per `_mocra_key`, instead of one row per item.
package protocol UpsertingSink: Sink {
    /// Call it before the first item. False if the destination has no rows to replace.
    func enableUpserts() -> Bool
}

extension Sink {
    /// Errors: `refused` for a sink that is not a database.
    package func requireUpserts() throws(SinkError) {
        guard (self as? any UpsertingSink)?.enableUpserts() == true else {
            throw .refused(place: name, reason: "upsert needs a Postgres, MySQL or SQLite table")
        }
    }
}

extension [OutgoingItem] {
    /// The last item of each key, with the key as its identity. Removals come first, and have no JSON.
    package var currentRows: [OutgoingItem] {
        var keys: Set<Substring> = []
        var (removals, rows): ([OutgoingItem], [OutgoingItem]) = ([], [])
        for item in reversed() {
            let id = ChangeID(item.identity)
            guard keys.insert(id.key).inserted else { continue }
            if id.isRemoval {
                removals.append(OutgoingItem(identity: String(id.key), json: []))
            } else {
                rows.append(OutgoingItem(identity: String(id.key), json: item.json))
            }
        }
        return removals + rows.reversed()
    }
}

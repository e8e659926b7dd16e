// Creates a run's cookie jars from the stored cookies and the modules' initial ones.

import MocraFastPath

extension SessionCookies {
    private static let givenKey = Array("cookies_given".utf8)

    /// Empty jars for the modules that want sessions or may meet a cookie gate; nil without any.
    ///
    /// - Parameter isDefault: Whether modules that do not set `session` get one.
    private convenience init?(_ modules: [CompiledModule], isDefault: Bool) {
        let isUsed = modules.map { $0.usesSession ?? isDefault }
        let undecided = Set(modules.indices.filter { !isUsed[$0] && modules[$0].usesSession == nil })
        guard isUsed.contains(true) || !undecided.isEmpty else { return nil }
        self.init(moduleNames: modules.map(\.name), isUsed: isUsed, undecided: undecided)
    }

    /// The jars of an in-memory run; nil if no module needs any.
    static func begun(_ modules: [CompiledModule], isDefault: Bool) -> SessionCookies? {
        guard let sessions = SessionCookies(modules, isDefault: isDefault) else { return nil }
        var given: Set<UInt64> = []
        for (module, cookies) in modules.map(\.cookies).enumerated() {
            _ = sessions.give(cookies, module: module, at: .now(), &given)
        }
        return sessions
    }

    /// The jars of a persistent run, as its last process left them; nil if no module needs any.
    ///
    /// A resumed run adds only the initial cookies that it was not given before, since servers may have
    /// changed the others.
    static func restored(
        _ modules: [CompiledModule], isDefault: Bool, from store: any Store, _ writer: StoreWriter
    ) async throws(StoreError) -> SessionCookies? {
        guard let sessions = SessionCookies(modules, isDefault: isDefault) else { return nil }
        let now = WallClockInstant.now()
        let over = try sessions.restore(from: store, at: now)
        var given = try givenBefore(store)
        let countBefore = given.count
        var changes: [(module: Int, cookies: [Cookie.Identity])] = []
        for (module, cookies) in modules.map(\.cookies).enumerated() {
            changes.append((module, sessions.give(cookies, module: module, at: now, &given)))
        }
        guard !over.isEmpty || given.count > countBefore else { return sessions }
        var row = RowWriter()
        row.number(given.count)
        for mark in given.sorted() { row.sortable(mark) }
        try await writer.commit { [changes, marks = row.bytes] batch in
            for key in over { batch.delete(.cookies, key) }
            for (module, cookies) in changes { sessions.write(cookies, of: Session(module: module), &batch) }
            batch.put(.meta, givenKey, marks)
        }
        return sessions
    }

    /// Loads the stored cookies, and returns the keys of the expired ones. Rows of unregistered modules are
    /// left alone.
    private func restore(from store: any Store, at now: WallClockInstant) throws(StoreError) -> [[UInt8]] {
        var over: [[UInt8]] = []
        var sameSiteRows: [(row: CookieRow, module: Int)] = []
        try store.scan(.cookies, from: [], below: nil, reversed: false) { key, value throws(StoreError) in
            do throws(RowError) {
                let row = try CookieRow(key: key, value: value)
                let isSameSite = row.module.hasPrefix(CookieRow.sameSitePrefix)
                let name = isSameSite ? String(row.module.dropFirst()) : row.module
                guard let module = moduleNames.firstIndex(of: name) else { return true }
                if CookieJar.isOver(row.entry.cookie, at: now) {
                    over.append(unsafe key.withUnsafeBytes { unsafe Array($0) })
                } else if isSameSite {
                    sameSiteRows.append((row, module))
                } else {
                    restore(row, module: module)
                }
            } catch {
                throw .corrupt(path: store.path, reason: "table cookies: \(error)")
            }
            return true
        }
        for (row, module) in sameSiteRows { restoreSameSite(row, module: module) }
        return over
    }

    /// Adds the initial cookies that are not in `given`. Returns the cookies that changed.
    private func give(
        _ cookies: [Cookie], module: Int, at now: WallClockInstant, _ given: inout Set<UInt64>
    ) -> [Cookie.Identity] {
        var changes: [Cookie.Identity] = []
        for cookie in cookies where given.insert(mark(cookie, module)).inserted {
            put(cookie, in: Session(module: module), at: now, &changes)
        }
        return changes
    }

    /// A hash that identifies an initial cookie without revealing its value.
    private func mark(_ cookie: Cookie, _ module: Int) -> UInt64 {
        let entry = CookieJar.Entry(cookie: cookie, order: 0)
        let row = CookieRow.key(moduleNames[module], "", "", cookie.identity) + CookieRow.value(entry)
        return URLFingerprint(row.span).high
    }

    private static func givenBefore(_ store: any Store) throws(StoreError) -> Set<UInt64> {
        guard let value = try store.value(.meta, givenKey) else { return [] }
        do throws(RowError) {
            var reader = unsafe RowReader(value.span.bytes)
            var marks: Set<UInt64> = []
            for _ in 0..<(try reader.count()) { marks.insert(try reader.sortable64()) }
            return marks
        } catch {
            throw .corrupt(path: store.path, reason: "meta row \"cookies_given\": \(error)")
        }
    }
}

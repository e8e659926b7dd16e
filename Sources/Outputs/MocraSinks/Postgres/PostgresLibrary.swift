internal import CLibPQ

/// libpq, which is loaded when the first Postgres sink is created.
///
/// Guard of `@unchecked Sendable`: it is immutable.
final class PostgresLibrary: @unchecked Sendable {
    static let shared: PostgresLibrary = PostgresLibrary()

    /// Why libpq could not be loaded, or nil. If it is set, `libpq` must not be used.
    let failure: String?
    fileprivate let functions: mocra_libpq

    private init() {
        var functions = mocra_libpq()
        failure = unsafe mocra_libpq_load(&functions).map { unsafe String(cString: $0) + "; install libpq5" }
        self.functions = functions
    }
}

var libpq: mocra_libpq { PostgresLibrary.shared.functions }

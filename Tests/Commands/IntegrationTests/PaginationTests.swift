import TestSupport
import Testing

@Suite("Pagination of declared modules", .sharesMachine)
struct PaginationTests {
    private static let rows = "each = 'json:$.rows[*]'\nfields = { id = 'json:$' }\n"

    private static func items(_ ids: ClosedRange<Int>) -> [String] { ids.map { "{\"id\":\($0)}" } }

    /// Each row has the request, the pagination, and the body that the site expects for page N.
    @Test(
        "pagination can send its page parameter in the request body",
        arguments: ModuleRun.rows(
            """
            form = { p = '1', q = 'a b' } | page = 'p' | p=N&q=a+b
            form = { q = 'a' } | page = 'p' | q=a&p=N
            json = { p = '1' } | page = 'p' | {"p":"N"}
            json = { list = [{ p = 1 }] } | page = 'p' | {"list":[{"p":N}]}
            json = { v = { q = 'a' } } | json = '$.next', parameter = 'v.after' | {"v":{"q":"a","after":N}}
            json = { q = 'a' } | json = '$.next', parameter = 'c' | {"q":"a","c":N}
            json = { q = 'a' } | page = 'p', in = 'body' | {"q":"a","p":N}
            """))
    func inTheBody(row: [String]) async throws {
        let run = try await ModuleRun(
            Self.rows + "request = { \(row[0]) }\npaginate = { \(row[1]), max = 9 }"
        ) { request in
            let body = String(decoding: request.body, as: UTF8.self)
            let page = (2...4).first { body == row[2].replacing("N", with: "\($0)") } ?? 1
            return page == 4 ? #"{"rows": []}"# : #"{"rows": [\#(page)], "next": \#(page + 1)}"#
        }
        #expect(run.items.sorted() == Self.items(1...3))
        #expect(!run.messages.contains("pagination_"))
    }

    /// Each row has the pagination, the rows of every page after the third, and the warning.
    @Test(
        "pagination stops at a page without new items",
        arguments: ModuleRun.rows(
            """
            page = 'p', max = 9 | 6,5
            page = 'p', max = 9 | 1,2
            page = 'p', max = 9 | 3
            json = '$.next', parameter = 'p', max = 9 | 5,6 | pagination_failed
            json = '$.next', parameter = 'p' |   | pagination_failed
            """))
    func stopsWhenNothingIsNew(row: [String]) async throws {
        let run = try await ModuleRun(Self.rows + "paginate = { \(row[0]) }") { request in
            let page = Int(request.target.dropFirst(4)) ?? 1
            return "{\"rows\": [\(page > 3 ? row[1] : "\(2 * page - 1),\(2 * page)")], \"next\": \(page + 1)}"
        }
        #expect(run.items.sorted() == Self.items(1...6))
        #expect(run.messages.contains(row.count > 2 ? row[2] : "pagination_") == (row.count > 2))
    }

    @Test("pagination warns if the site ignores the page parameter")
    func anIgnoredParameterIsReported() async throws {
        let run = try await ModuleRun(Self.rows + "paginate = { page = 'p', max = 9 }") { _ in
            #"{"rows": [1]}"#
        }
        #expect(run.items == Self.items(1...1) && run.messages.contains("pagination_repeated"))
    }

    @Test(
        "pagination detects a repeated page even if text outside its fields changes",
        arguments: [(3, 3, "pagination_repeated"), (1, 4, "pagination_failed")])
    func changingTextInRowsDoesNotHideARepeat(rows: Int, items: Int, warning: String) async throws {
        let step = "each = 'css:p'\nfields = { id = 'css:b' }\npaginate = { page = 'p' }"
        let run = try await ModuleRun(step) { request in
            (1...rows).map { "<p><b>\($0)</b> \(request.index)" }.joined()
        }
        #expect(run.items.count == items && run.messages.contains(warning))
    }

    @Test("pagination continues through different rows whose extracted fields are equal")
    func differentRowsWithEqualFieldsAreNew() async throws {
        let step = "each = 'css:p'\nfields = { id = 'css:b' }\npaginate = { page = 'p', max = 3 }"
        let run = try await ModuleRun(step) { "<p><b>same</b>\($0.target)" }
        #expect(run.items.count == 3 && !run.messages.contains("pagination_"))
    }
}

import MocraFastPath
import Testing

@testable import MocraModel

@Suite struct RequestNotesTests {
    private func restored(_ stored: [String: String]) -> Request {
        var request: Request = "http://a.test/"
        request.storedMeta = stored
        return request
    }

    @Test("each stored name belongs to one key")
    func namesAreUnique() {
        for key in RequestNoteKey.allCases { #expect(RequestNoteKey(storedName: key.storedName) == key) }
    }

    @Test("a user's meta may have any key, also that of a note", arguments: RequestNoteKey.allCases)
    func metaAndNotesStayApart(key: RequestNoteKey) {
        var request: Request = "http://a.test/"
        let meta = [key.storedName: "a", "mocra_meta:" + key.storedName: "b", "page": "c"]
        request.meta = meta
        request.notes[RequestNote<Int>(.sitemapLevel)] = 2
        let read = restored(request.storedMeta)
        #expect(read.meta == meta)
        #expect(read.notes == request.notes)
        #expect(read.work == nil)
    }

    @Test("a request that 0.8.0 stored keeps its notes and its user's meta")
    func releasedRows() {
        let page = restored(["declared_page": "3", "page": "mine"])
        #expect(page.notes[RequestNote<Int>(.pageNumber)] == 3)
        #expect(page.meta == ["page": "mine"])
        let file = restored(["declared_page": "http://a.test/1", "declared_item": "{}"])
        #expect(file.notes[text: .filePage] == "http://a.test/1")
        #expect(file.notes[text: .pageNumber] == nil)
    }

    @Test("notes are equal in whichever order they were set")
    func order() {
        var one = RequestNotes()
        var other = RequestNotes()
        one[text: .link] = "a"
        one[text: .taskID] = "b"
        other[text: .taskID] = "b"
        other[text: .link] = "a"
        #expect(one == other)
    }
}

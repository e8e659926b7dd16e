import Testing

@testable import MocraCore
@testable import MocraEngine

@Suite struct NotesTests {
    @Test("two notes of one type have values of their own")
    func notesDoNotCollide() {
        let (one, other) = (Note<Int>(), Note<Int>())
        var notes = Notes()
        notes[one] = 1
        let copy = notes
        notes[other] = 2
        notes[one] = nil
        #expect(notes[one] == nil)
        #expect(notes[other] == 2)
        #expect(copy[one] == 1)
    }

    @Test("an output without its items keeps only the notes about its dispatches")
    func dispatchesAlone() {
        let (kept, dropped) = (Note<Bool>(staysWithDispatches: true), Note<Bool>())
        var output = NodeOutput()
        output.notes[flag: kept] = true
        output.notes[flag: dropped] = true
        #expect(output.dispatchesAlone.notes[flag: kept])
        #expect(!output.dispatchesAlone.notes[flag: dropped])
    }
}

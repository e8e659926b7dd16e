/// What a stage remembers about the pages of one lane, across phases or attempts.
///
/// A page's note is overwritten when the frontier reuses its slot, so a stage need not remove it.
struct PageNotes<Note> {
    private var notes: [UInt32: (generation: UInt32, note: Note)] = [:]

    subscript(id: RequestID) -> Note? {
        get { notes[id.slot].flatMap { $0.generation == id.generation ? $0.note : nil } }
        set { notes[id.slot] = newValue.map { (id.generation, $0) } }
    }
}

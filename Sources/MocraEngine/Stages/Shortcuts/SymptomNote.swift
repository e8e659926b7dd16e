extension Note<ShortcutMachine.Symptom> {
    /// Set if a shortcut may have caused the response.
    static let symptom: Note = Note()
}

extension Note<Shortcut> {
    /// Set for a page that looks ordinary, and can be fetched again without these.
    static let shortcutsTaken: Note = Note()
}

extension Note<ShortcutMachine.Symptom> {
    /// Set if a shortcut may have caused the response.
    static let symptom: Note = Note()
}

import MocraConfiguration
import MocraFastPath

/// Decides what becomes of a page's dialogs and new tabs.
actor PageInterruptions {
    /// Whether the actions have begun.
    private var isActing: Bool = false
    private var newTab: WebURL?
    private(set) var gaps: [PageGap] = []

    func beginActions() { isActing = true }

    /// Whether to choose OK. An action has asked for whatever its page wants to have confirmed.
    func accepts(dialog type: String) -> Bool {
        if type == "beforeunload" || type == "confirm" && isActing { return true }
        // An alert while the page loads decides nothing. After an action, it may say that this has failed.
        if type != "alert" || isActing { note(.dialog(type: type)) }
        return false
    }

    /// The browser opens no tabs. Those that a page asks for while it loads are advertisements.
    ///
    /// - Parameter isFromPage: False if a frame of another origin may have asked. It must not get to send a
    ///   request in the page's name.
    func noteNewTab(_ address: String, isFromPage: Bool) {
        guard isActing else { return }
        guard isFromPage, newTab == nil, let url = try? WebURL(address) else { return note(.newTab) }
        newTab = url
    }

    private(set) var hasLostStorage: Bool = false

    func noteStorageBeforeRedirect() { hasLostStorage = true }

    /// The first tab that was asked for since the last call.
    func takeNewTab() -> WebURL? { newTab.take() }

    private func note(_ gap: PageGap) { if !gaps.contains(gap) { gaps.append(gap) } }
}

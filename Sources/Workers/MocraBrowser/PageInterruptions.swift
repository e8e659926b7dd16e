import MocraConfiguration
import MocraFastPath

/// Decides what becomes of a page's dialogs and new tabs.
actor PageInterruptions {
    /// Whether the actions have begun.
    private var isActing: Bool = false
    private var newTab: WebURL?
    private(set) var gaps: [PageGap] = []

    func beginActions() { isActing = true }

    /// Whether to choose OK in a dialog. A `confirm` is accepted once actions run, since one has caused it.
    func accepts(dialog type: String) -> Bool {
        if type == "beforeunload" || type == "confirm" && isActing { return true }
        // An alert during loading needs no warning. After an action, it may say that the action has failed.
        if type != "alert" || isActing { note(.dialog(type: type)) }
        return false
    }

    /// Records a page's request for a new tab, which the browser blocks. Requests before the first action are
    /// taken for advertisements, and ignored.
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

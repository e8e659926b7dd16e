import MocraConfiguration
import MocraFastPath

/// Responses for the images and fonts that are not fetched. A failed image would make some pages replace its
/// URL, and some wait for their font.
enum StandIns {
    static let image: OwnedAnswer = OwnedAnswer(
        status: 200, headers: [HeaderField("Content-Type", "image/svg+xml")],
        body: Array("<svg xmlns='http://www.w3.org/2000/svg' width='1' height='1'/>".utf8))

    static let font: OwnedAnswer = OwnedAnswer(
        status: 200,
        headers: [HeaderField("Content-Type", "font/ttf"), HeaderField("Access-Control-Allow-Origin", "*")],
        body: Base64.decode(emptyFont) ?? [])

    /// A TrueType font with the required tables and no characters, so that text uses the next font.
    private static let emptyFont: String = """
        AAEAAAAKAIAAAwAgT1MvMkD2QTgAAAEoAAAAYGNtYXAADABGAAABjAAAACxnbHlmFwMyOQAAAbwAAAAUaGVhZC3NrlsAAACsAAAA\
        NmhoZWEDIwMhAAAA5AAAACRobXR4AfQAAAAAAYgAAAAEbG9jYQAAAAoAAAG4AAAABG1heHAAAwAFAAABCAAAACBuYW1lAO4FJQAA\
        AdAAAAAccG9zdAADAAAAAAHsAAAAIAABAAAAAQAAjdxI+18PPPUAAwPoAAAAAOdbNr0AAAAA51s2vQAAAAAAAQABAAAAAwACAAAA\
        AAAAAAEAAAMg/zgAAAH0AAAB8wABAAEAAAAAAAAAAAAAAAAAAAABAAEAAAABAAMAAQAAAAAAAgAAAAAAAAAAAAAAAAAAAAAAAwH0\
        AZAABQAEAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAPz8/PwAAAAAAAAAAAAAAAAAAAAAA\
        AAAAAAAAAAAAAAAAAAAgAAAB9AAAAAAAAgAAAAMAAAAUAAMAAQAAABQABAAYAAAAAgACAAAAAP//AAD//wABAAAAAAAKAAEAAAAA\
        AAEAAQACAAAxNRcBAQEAAAABABIAAwABBAkAAQAKAAAAQgBsAGEAbgBrAAMAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAA=
        """
}

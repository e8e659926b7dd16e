// sources: Parsing/MocraContent/Support Parsing/MocraContent/Documents
// folder: Parsing/CMocraContent Parsing/CMocraHTML Parsing/CMocraJSON
// replay: yes
// libFuzzer entry for the readers of pdftotext's layout and of Markdown links. Their output must stay in
// proportion to the input.

@_cdecl("LLVMFuzzerTestOneInput")
public func fuzzOne(_ data: UnsafePointer<UInt8>, _ size: Int) -> CInt {
    let input = UnsafeBufferPointer(start: data, count: size)
    let text = PDFText(layout: input.span)
    precondition(text.textlessPageCount <= text.pageCount)
    precondition(text.html.utf8.count <= 32 * size)
    precondition(MarkdownLinkScanner.anchors(of: input.span).count <= 32 * size)
    return 0
}

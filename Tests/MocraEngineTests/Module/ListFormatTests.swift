import Testing

@testable import MocraCore
@testable import MocraEngine

@Suite("The search for a list in a response")
struct ListFormatTests {
    @Test(
        "a page is not searched, whatever stands before its first tag",
        arguments: [
            "<!DOCTYPE html>", "\n<html lang=en>", "<head><title>", "\u{FEFF}<!doctype html>",
            "<?xml version='1.0'?>\n<!DOCTYPE html PUBLIC>", "<!-- a --> <!--[if IE]><b><![endif]--><HTML>",
        ])
    func pages(text: String) {
        let bytes = Array(text.utf8)
        let isPage = SiteSitemap.beginsLikePage(bytes.span)
        #expect(isPage)
    }

    @Test(
        "everything else is searched",
        arguments: [
            "", "\u{FEFF}", "<?", "<!-- <html>", "<!-- <html> --><rss>", "<?xml version='1.0'?><feed>",
            "<header>Notice</header><rss>", "<opml><head>",
        ])
    func others(text: String) {
        let bytes = Array(text.utf8)
        let isPage = SiteSitemap.beginsLikePage(bytes.span)
        #expect(!isPage)
    }
}

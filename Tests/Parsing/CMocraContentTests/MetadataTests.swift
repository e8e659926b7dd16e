// Which source each metadata field comes from, and what is rejected.
import Testing

private func linked(_ json: String) -> String {
    "<script type='application/ld+json'>\(json)</script>"
}

private func field(_ name: String, _ html: String) -> String? {
    SelectedPage(html).metadata[name]
}

@Suite struct MetadataTests {
    @Test func pageMetadataIsReadFromMetaAndLinkElements() {
        let html = """
            <html lang=en_GB><title>Tides &amp; moons | Example</title>
            <link rel=canonical href='/t?a=1&amp;b=2'>
            <meta name=description content=' Why the
              sea moves '><meta property=og:description content=Other>
            <meta property=og:site_name content=Example>
            <meta property=og:image content=/sea.jpg><meta name=author content='By Ann Lee'>
            <meta property=article:published_time content=2021-03-04T05:06:07.89+0100>
            """
        #expect(
            SelectedPage(html).metadata == [
                "headline": "Tides & moons", "author": "Ann Lee", "published": "2021-03-04T05:06:07+01:00",
                "language": "en-GB", "description": "Why the sea moves", "site_name": "Example",
                "canonical": "/t?a=1&b=2", "image": "/sea.jpg",
            ])
    }

    @Test("metadata extraction follows references in a JSON-LD graph")
    func followsReferencesInAGraph() {
        let json = """
            {"@graph": [{"@type": "WebPage", "datePublished": "2019-01-01"},
              {"@type": "WebSite", "name": "Sea"},
              {"@type": ["NewsArticle"], "headline": "Caf\\u00e9 &amp; quay", "datePublished": "2020-02-29",
               "author": [{"@id": "#ann"}, {"name": "Bo Wu"}, "Bo Wu"], "image": {"@id": "#image"},
               "inLanguage": "fr", "description": "Two
               lines"},
              {"@type": "Person", "@id": "#ann", "name": "Ann Lee"}, {"@id": "#image", "url": "/i.png"}]};
            """
        #expect(
            SelectedPage("<meta name=author content=Webmaster>" + linked(json)).metadata == [
                "headline": "Café & quay", "author": "Ann Lee, Bo Wu", "published": "2020-02-29",
                "language": "fr", "description": "Two lines", "site_name": "Sea", "image": "/i.png",
            ])
    }

    @Test(
        "a page with missing or invalid metadata yields no fields",
        arguments: [
            "", "<p>Text without any facts.</p>", linked("{\"@type\": \"Article\", \"headline\": "),
            linked("{\"@type\": \"Article\", \"author\": {\"@id\": \"#a\"}, \"headline\": 7, \"image\": []}"),
            "<html lang='{{lang}}'><meta name=author content=https://a.example/me>",
            "<meta property=og:image content='data:image/png;base64,AAAA'><svg><title>Icon</title></svg>",
        ])
    func inventsNothing(_ html: String) {
        #expect(SelectedPage(html).metadata == [:])
    }

    @Test(
        "the extracted headline omits the site's name",
        arguments: [
            (
                "<title>Wall: a history - Example</title><h1>Example</h1><h1>Wall, a history</h1>",
                "Wall, a history"
            ),
            ("<title>Example | The harbour wall</title>", "The harbour wall"),
            ("<title>Tides - Docs</title><h1>Tides<a href=#t>¶</a></h1>", "Tides"),
            ("<title>港口的新堤坝_新闻_示例网</title>", "港口的新堤坝"),
            ("<h1>Only<br>a heading</h1>", "Only a heading"),
        ])
    func theHeadlineLacksTheSiteName(_ html: String, _ headline: String) {
        #expect(field("headline", html) == headline)
    }

    @Test(arguments: [
        ("<p class=byline>Written by <a href=/a>Ann Lee</a>, 4 May 2020</p>", "Ann Lee"),
        ("<p>By Ann Lee and Bo Wu on May 4, 2020</p>", "Ann Lee and Bo Wu"),
        ("<span itemprop=author><meta itemprop=name content='Ann Lee'></span>", "Ann Lee"),
        ("<p class=author>Kirjoittanut <a href=/a>Ann Lee</a></p>", "Ann Lee"),
        ("<p class=author>Написал <b>Анна Ли</b></p>", "Анна Ли"),
        ("<p class=byline><span>Bài viết của</span> <span>Ann Lee</span></p>", "Ann Lee"),
        ("<p class=byline>Írta <a href=/a>ann</a></p>", "ann"),
        ("<p class=byline>Ann Lee <a href=/a>Harbour News</a></p>", "Ann Lee"),
        ("<p class=author><b>Ann</b> <span>Senior Member</span> <a href=/a>Follow</a></p>", "Ann"),
        ("<p>作者：小王</p>", "小王"),
        ("<meta name=author content=Example><a rel=author href=/a>Ann Lee</a>", "Ann Lee"),
        (
            "<meta name=citation_author content='Lee, A'><meta name=citation_author content='Wu, B'>",
            "Lee, A; Wu, B"
        ),
    ])
    func theAuthorIsExtractedFromAPagesMarkup(_ html: String, _ author: String) {
        #expect(field("author", "<h1>Tides</h1>" + html) == author)
    }

    @Test(
        arguments: [
            ("May 4th, 2020", "2020-05-04"), ("4. März 2020", "2020-03-04"),
            ("4 de mayo de 2020", "2020-05-04"),
            ("2020年5月4日", "2020-05-04"), ("04.05.2020", "2020-05-04"), ("05/04/2020", "2020-05-04"),
            ("20200504", "2020-05-04"), ("2020-05-04 10:11", "2020-05-04T10:11:00"),
            ("2020-05-04T10:11:12Z", "2020-05-04T10:11:12Z"), ("2020-05-04T25:00:00Z", "2020-05-04"),
            ("2021-02-29", nil), ("2020-13-01", nil), ("0001-01-01T00:00:00Z", nil), ("May 2020", nil),
        ] as [(String, String?)])
    func publicationDatesAreNormalizedToISO8601(_ text: String, _ date: String?) {
        #expect(field("published", "<meta name=date content='\(text)'>") == date)
    }

    @Test("the page's language decides whether a date such as 04/05/2020 is day-first")
    func theLanguageDecidesAnAmbiguousDate() {
        #expect(field("published", "<html lang=en-GB><h1>Tides</h1><p>04/05/2020</p>") == "2020-05-04")
    }

    @Test func thePublicationDateIsPreferredToOtherDatesOnAPage() {
        let html = """
            <h1>Tides</h1><p>Joined 1 May 2011</p>
            <p>Updated <time datetime=2022-01-01 class=updated>today</time>
            <p>Published 4 May 2020</p>
            """
        #expect(field("published", html) == "2020-05-04")
        let page = SelectedPage("<p>Text</p>", url: "https://example.org/2019/07/08/tides?at=2001-01-01")
        #expect(page.metadata["published"] == "2019-07-08")
    }

    @Test("extracted metadata fields are valid and limited in length")
    func fieldsAreValidAndBounded() throws {
        let long = String(repeating: "潮", count: 5000)
        let html = "<meta name=description content=\(long)><link rel=canonical href=/\(long)><title>a"
        let fields = SelectedPage(bytes: Array(html.utf8) + [0xff, 0x01, 0x62]).metadata
        let description = try #require(fields["description"])
        #expect(description.allSatisfy { $0 == "潮" } && (2000...2048).contains(description.utf8.count))
        #expect(fields["canonical"] == nil)
        #expect(fields["headline"] == "a\u{fffd} b")
    }
}

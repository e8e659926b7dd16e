extension WarningCode {
    /// Seeds, patterns and the limits of a crawl.
    static let scope: [WarningCode] = [
        WarningCode(
            "action_links", .note,
            cause: "links were skipped, because they seem to act on the site",
            remedy: "if they only read, allow them with --follow-actions REGEX",
            see: "guides/sessions.md#links-that-act"),
        WarningCode(
            "mostly_action_links", .possibleLoss, hidesPages: true,
            cause: "most links were skipped, because their tokens suggest that they act on the site",
            remedy: "if they only read, allow them with --follow-actions REGEX",
            see: "guides/sessions.md#links-that-act"),
        WarningCode(
            "header_withheld", .note, isRoutine: true,
            cause: "this header may have a secret, so other sites did not get it",
            remedy: "if they need it, use --public-header NAME", see: "guides/requests.md#who-gets-a-header"),
        WarningCode(
            "list_unreadable", .possibleLoss,
            cause: "a block list or pattern file was changed and has an error, so its earlier entries still"
                + " apply",
            remedy: "correct the file",
            see: "guides/open-crawls.md#block-lists"),
        WarningCode(
            "block_rules_skipped", .note,
            cause: "a block list has exception, path or conditional rules",
            remedy: "use --exclude for paths, and delete a domain's block to allow it",
            see: "guides/open-crawls.md#block-lists"),
        WarningCode(
            "dominant_domain", .note,
            cause: "one domain took …% of the pages of an open crawl",
            remedy: "limit it with mocra domains budget … PAGES, or with mocra domains block",
            see: "guides/open-crawls.md#which-pages-come-first"),
        WarningCode(
            "entries_unusable", .possibleLoss,
            cause: "entries of a sitemap or a feed have no http or https URL, or one that is too long",
            remedy: "inspect the file with mocra fetch",
            see: "guides/crawl.md#seeds-and-sitemaps"),
        WarningCode(
            "left_out", .note,
            cause: "--documents left out views, lists, return addresses or a pattern of noindex pages",
            remedy: "to fetch them, resume with --set frontier.documents=false",
            see: "guides/documents.md#what-is-left-out"),
        WarningCode(
            "growing_url", .note,
            cause: "URLs grew from link to link beyond 2,048 bytes",
            remedy: "this is usually a trap, which --exclude avoids"),
        WarningCode(
            "pattern_unmatched", .possibleLoss,
            cause: "an include pattern or file matched no link, or an exclude pattern or file looks mistaken",
            remedy: "correct or remove it; it is a regular expression for the whole URL",
            see: "guides/crawl.md#what-each-rule-matched"),
        WarningCode(
            "include_unmatched", .certainLoss,
            cause: "no link matched an include pattern, so none was followed",
            remedy: "crawl again with an --include that matches the example; it is a regular expression"
                + " for the whole URL, in which ? needs a backslash"),
        WarningCode(
            "invalid_inputs", .possibleLoss,
            cause: "inputs are not valid HTTP or HTTPS URLs",
            remedy: "see the rows whose error is invalid_url",
            see: "guides/url-lists.md#checking-links"),
        WarningCode(
            "urls_unreadable", .certainLoss, hidesPages: true,
            cause: "URLs of a list are in another encoding, and were not fetched",
            remedy: "name the list's with --encoding, such as windows-1252, or with a module's encoding",
            see: "guides/input-files.md#encodings-and-comments"),
        WarningCode(
            "link_limit", .possibleLoss, severity: .limit,
            cause: "pages have more links than are extracted from one page",
            remedy: "use --sitemap, or list the remaining URLs in --from FILE",
            see: "limits.md#crawling"),
        WarningCode(
            "linked_list_unread", .note,
            cause: "a link led to a sitemap or a feed, whose entries were not followed",
            remedy: "save the file with mocra fetch and pass it to --from, or add --sitemap",
            see: "guides/crawl.md#seeds-and-sitemaps"),
        WarningCode(
            "links_merged", .possibleLoss,
            cause: "--drop-param '*' turned several links of a page into one URL, so pages that a"
                + " parameter selects were not fetched",
            remedy: "crawl again, and name the parameters to drop"),
        WarningCode(
            "links_refused", .possibleLoss,
            cause: "URL patterns refused all links of the seeds, all links to pages, or all files of a type",
            remedy: "crawl again with patterns that allow the example, or with --depth 0 for the seeds"
                + " alone"),
        WarningCode(
            "list_empty", .note,
            cause: "a block list or pattern file is empty",
            remedy: "restore it, or write a comment line into it if it is meant to have no entries",
            see: "guides/open-crawls.md#block-lists"),
        WarningCode(
            "malformed_xml", .possibleLoss, hidesPages: true,
            cause: "the XML has mismatched, unclosed or too deeply nested tags",
            remedy: "check the items; if it was truncated, raise download_config.max_response_size",
            see: "guides/extraction.md#xml"),
        WarningCode(
            "mirror", .note,
            cause: "the host serves the same pages as …, so links to it were followed there",
            remedy: "to fetch both, crawl again with --set frontier.merge_mirrors=false",
            see: "guides/open-crawls.md#which-pages-come-first"),
        WarningCode(
            "wasted_requests", .note,
            cause: "many requests went to noindex pages or to an application's views",
            remedy: "crawl with --documents, which leaves such URLs out",
            see: "guides/documents.md"),
        WarningCode(
            "out_of_scope", .note, isRoutine: true,
            cause: "links led to other hosts, of which the top five are listed; or the seed of a link"
                + " check redirects to another site",
            remedy: "add a host with --allow-host, or use the redirect's target as the seed",
            exit: "4 for a link check",
            see: "guides/crawl.md#scope"),
        WarningCode(
            "pattern_limit", .possibleLoss, severity: .limit,
            cause: "links were left out because a path pattern took too long",
            remedy: "simplify includePaths and excludePaths"),
        WarningCode(
            "seed_nofollow", .possibleLoss, hidesPages: true,
            cause: "a seed has a nofollow directive, so none of its links was followed",
            remedy: "start from another page, or use --robots ignore if the site is yours"),
        WarningCode(
            "seeds_unread", .possibleLoss, hidesPages: true,
            cause: "the crawl stopped before the end of its seed list, and the ledger omits the unread"
                + " seeds",
            remedy: "resume the crawl, with a higher limit if it has reached one",
            see: "guides/input-files.md#large-lists"),
        WarningCode(
            "seeds_waiting", .possibleLoss, severity: .limit,
            cause:
                "the crawl ended before it had queued the rest of a piped list, or the seeds of mocra seed",
            remedy: "resume the crawl, and pipe the list to it again",
            see: "guides/open-crawls.md#adding-seeds"),
        WarningCode(
            "seeds_without_links", .possibleLoss,
            cause: "no seed gave links, because each was skipped or has a type without links",
            remedy: "start from an HTML page, a sitemap or a feed; mocra why explains a skipped seed, and"
                + " --depth 0 fetches the seeds alone"),
        WarningCode(
            "sitemap_limit", .possibleLoss, severity: .limit,
            cause: "a sitemap exceeds a fixed limit",
            remedy: "list the remaining URLs in --from FILE",
            see: "limits.md#crawling"),
        WarningCode(
            "sitemap_missing", .possibleLoss, isRoutine: true,
            cause: "robots.txt names no sitemap, and there is none at /sitemap.xml",
            remedy: "pass the sitemap as a seed URL with --sitemap, or list it in a spider's sitemap_urls"),
        WarningCode(
            "sitemap_seed", .possibleLoss,
            cause: "a seed is a sitemap or a feed, and its entries were not followed",
            remedy: "add --sitemap. In a spider, yield requests for them",
            see: "guides/crawl.md#seeds-and-sitemaps"),
        WarningCode(
            "sitemap_unreadable", .possibleLoss, hidesPages: true,
            cause: "a sitemap could not be read: …",
            remedy: "inspect it with mocra fetch, or pass a working sitemap as a seed URL with --sitemap"),
        WarningCode(
            "sitemaps_unread", .possibleLoss,
            cause: "a limit left sitemaps unread, so the ledger lacks the pages that they list",
            remedy: "resume with a higher limit"),
        WarningCode(
            "trap", .possibleLoss, hidesPages: true,
            cause: "URLs were deferred, or skipped without state, because their pattern keeps generating"
                + " links without new content",
            remedy: "to fetch them, use --set frontier.trap_guard=false; if they contain session ids, use"
                + " --cookies",
            see: "guides/crawl.md#crawler-traps"),
        WarningCode(
            "url_length_limit", .possibleLoss, hidesPages: true,
            cause: "URLs were too long, and were not fetched",
            remedy: "crawl again with a higher --set frontier.max_url_length=N, or --exclude them",
            exit: "4 at the default limit",
            see: "limits.md#crawling"),
    ]
}

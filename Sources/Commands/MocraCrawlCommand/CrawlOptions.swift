// The options of `mocra crawl`, grouped by topic as in its help.
import ArgumentParser

extension CrawlCommand {
    struct SeedOptions: ParsableArguments {
        @Option(
            help: ArgumentHelp(
                """
                Read seed URLs or domains from a file. It may be text, CSV, TSV, JSON, JSON Lines, a \
                sitemap, a feed, OPML or exported bookmarks, also in gzip, zstd or ZIP. Use - for standard \
                input, or an s3:// URL. Repeatable.
                """, valueName: "file"))
        var from: [String] = []
        @Option(
            help: ArgumentHelp(
                "The column or JSON member of --from with the URLs, by name or number (default: detected).",
                valueName: "name"))
        var urlColumn: String?
        @Option(
            help: ArgumentHelp(
                "The character encoding of --from, such as windows-1252 or shift_jis (default: UTF-8).",
                valueName: "name"))
        var encoding: String?
        @Flag(
            help: """
                Fetch exactly the inputs of --from. Writes one row for each, follows redirects to any host, \
                and follows no links.
                """)
        var list = false
        @Flag(
            help: """
                Also crawl the URLs in the sitemaps that robots.txt names, or else in /sitemap.xml. A seed \
                URL may itself be a sitemap.
                """)
        var sitemap = false
        @Option(
            help: ArgumentHelp(
                "Also follow <link> elements and Link headers of this type: canonical, hreflang or"
                    + " hreflang=de. Repeatable.",
                valueName: "rel"))
        var followRel: [String] = []
        @Option(
            help: ArgumentHelp(
                "Run the modules declared in this TOML or YAML file. URLs and --from replace its start.",
                valueName: "file"))
        var module: String?
    }

    struct ScopeOptions: ParsableArguments {
        @Option(
            help: ArgumentHelp(
                "Also crawl this host, or all subdomains with *.example.org. Repeatable.",
                valueName: "pattern"))
        var allowHost: [String] = []
        @Option(
            help: ArgumentHelp(
                "Remove these query parameters from links, such as sort,utm_*, or '*' for all. Seeds and"
                    + " redirect targets keep theirs. Repeatable.", valueName: "names"))
        var dropParam: [String] = []
        @Option(
            parsing: .unconditionalSingleValue,
            help: ArgumentHelp(
                "Follow matching links even if they seem to log out, delete or otherwise act, or lead to"
                    + " settings. Repeatable.", valueName: "regex"))
        var followActions: [String] = []
        @Flag(
            help: """
                Also fetch linked pages on other hosts, without following their links or sending them \
                credentials.
                """)
        var oneHop: Bool = false
        @Flag(
            help: "Fetch only the site's documents: leave out edit forms, histories, sorted views and copies."
        )
        var documents: Bool = false
        @Option(
            help: ArgumentHelp(
                "Know the web applications in this file too, or with none, not even the built-in ones.",
                valueName: "none|file"))
        var profile: String?
        @Option(
            help: ArgumentHelp(
                "Send no request to the domains in this file, or their subdomains. Changes to the file apply"
                    + " during the crawl. Repeatable.", valueName: "file"))
        var blockList: [String] = []
        @Flag(help: "Skip links with rel=nofollow.")
        var skipNofollow: Bool = false
        @Option(
            parsing: .unconditional,
            help: ArgumentHelp("Follow at most this many links from a seed URL.", valueName: "steps"))
        var depth: String?
        @Option(
            parsing: .unconditional,
            help: ArgumentHelp(
                "Fetch at most this many URLs. Redirects count, and the count carries over on resume.",
                valueName: "count"))
        var maxPages: String?
        @Option(
            parsing: .unconditional,
            help: ArgumentHelp(
                "Start no new requests after this time, and end long downloads: 90, 90s, 5m, 2h.",
                valueName: "time"))
        var maxTime: String?
    }

    struct ItemOptions: ParsableArguments {
        @Option(
            name: .shortAndLong,
            help: ArgumentHelp(
                "Write items to this file or service (default: - for standard output). Repeatable.",
                discussion: """
                    items.jsonl, items.json,     May end in .gz or .zst. A new crawl
                    items.csv, items.tsv         replaces it once a page has succeeded.
                    items.parquet                Typed columns
                    pages.warc.gz                An archive of the responses
                    files.tar                    Downloaded files, as WebDataset tar shards
                    items.sqlite, items.db       Rows of a table
                    postgres:TABLE               Rows of a table
                    mysql://HOST/DATABASE/TABLE  Rows of a table
                    https://HOST/PATH            POST requests
                    kafka://HOST/TOPIC           Messages; also nats://HOST/SUBJECT,
                                                 amqp://HOST/QUEUE, mqtt://HOST/TOPIC
                                                 and redis://HOST/STREAM
                    s3://BUCKET/items.parquet    Parts, in any of the file formats
                    """, valueName: "file"))
        var output: [String] = []
        @Option(
            help: ArgumentHelp(
                "Store compressed bodies in WARC files decoded (default), or as received, which is faster.",
                valueName: "decoded|received"))
        var warcBodies: String?
        @Option(
            parsing: .unconditionalSingleValue,
            help: ArgumentHelp(
                """
                Extract a field from each page: NAME=css:SELECTOR, NAME=xpath:EXPRESSION, NAME=json:PATH, \
                NAME=regex:PATTERN, NAME=js:VARIABLE, NAME=header:FIELD, NAME=rel:TYPE or \
                NAME=response:PATH for the first match, NAME[]=… for all matches. Chain selectors with >>. \
                Repeatable.
                """, valueName: "field"))
        var select: [String] = []
        @Option(
            help: ArgumentHelp(
                "Columns of .csv and .parquet files, such as url,status,title (default: all fields). With"
                    + " --list, it can name the list's own columns.",
                valueName: "names"))
        var fields: String?
        @Option(
            parsing: .unconditional,
            help: ArgumentHelp(
                "Start a new file at this size: items-00001.jsonl, items-00002.jsonl and so on.",
                valueName: "bytes"))
        var rotate: String?
        @Option(
            parsing: .unconditional,
            help: ArgumentHelp(
                "Finish a numbered file this long after its first item: 90s, 10m, 1h.", valueName: "time"))
        var rotateTime: String?
        @Option(
            help: ArgumentHelp(
                """
                For -o URL, a file of headers to send, such as 'Authorization: Bearer …'. For -o \
                postgres:TABLE, a file with the connection string: \
                postgresql://user:password@host/database. For a broker or MySQL, a file with USER:PASSWORD.
                """, valueName: "file"))
        var outputSecret: String?
        @Flag(help: "Write a JSON array instead of JSON Lines: to -o -, or per request to -o URL.")
        var outputArray = false
        @Flag(help: "With --changes, keep one current row per URL or key in Postgres, MySQL or SQLite.")
        var upsert = false
        @Flag(help: "Exit with 0 even if the crawl finds no item or file, as a feed or a watcher may.")
        var allowEmpty: Bool = false
    }

    struct StorageOptions: ParsableArguments {
        @Option(
            help: ArgumentHelp(
                "Store the crawl's state in this directory (default: .mocra/HOST of the first URL).",
                valueName: "directory"))
        var state: String?
        @Option(
            help: ArgumentHelp(
                """
                Resume the crawl in this directory. It keeps its seed URLs and flags. If the directory has \
                no crawl, one starts there.
                """, valueName: "directory"))
        var resume: String?
        @Flag(
            help: """
                Discard the stored crawl and start again. A finished crawl is replaced without this flag.
                """)
        var fresh = false
        @Flag(
            help: """
                With --resume, fetch the URLs again that failed for a transient reason, such as a timeout or \
                an unreadable robots.txt, and a list's inputs that a budget or a block refused.
                """)
        var retryFailed = false
        @Flag(help: "On a resume, start an output file again if it was moved away or emptied.")
        var restartOutputs = false
        @Flag(help: "Run in memory. The crawl cannot be resumed after a crash.")
        var noState = false
        @Option(
            parsing: .unconditional,
            help: ArgumentHelp(
                """
                Pause while the disk has less free space than this, and continue automatically (default: \
                1Gi).
                """, valueName: "bytes"))
        var diskReserve: String?
    }

    struct PolitenessOptions: ParsableArguments {
        @Option(
            parsing: .unconditional,
            help: ArgumentHelp(
                "Wait this long between requests to one host (default: 1000).", valueName: "ms"))
        var delay: String?
        @Option(
            parsing: .unconditional,
            help: ArgumentHelp("Maximum concurrent requests to one host (default: 1).", valueName: "count"))
        var concurrency: String?
        @Option(
            help: ArgumentHelp("Whether to obey or ignore robots.txt (default: obey).", valueName: "mode"))
        var robots: String?
        @Option(
            parsing: .unconditional,
            help: ArgumentHelp(
                "Wait this long for failing hosts once the others are done: 10s, 2h (default: 1m to 1h).",
                valueName: "time"))
        var patience: String?
    }

    struct ThreadOptions: ParsableArguments {
        @Option(
            parsing: .unconditional,
            help: ArgumentHelp("Number of I/O threads (default: one per usable CPU).", valueName: "count"))
        var loops: String?
    }

    struct ScheduleOptions: ParsableArguments {
        @Option(
            help: ArgumentHelp(
                """
                Keep running and repeat the crawl on a schedule: '0 3 * * *' is daily at 03:00, '@every \
                6h' is an interval, and 'module' uses `cron` from the --module file. {time} in -o gives \
                each run its own file; otherwise runs append.
                """, valueName: "cron"))
        var every: String?
        @Option(
            help: ArgumentHelp(
                "Time zone for --every, such as Europe/Berlin (default: the system's).", valueName: "zone"))
        var timeZone: String?
    }

    struct ReportOptions: ParsableArguments {
        @Flag(name: .shortAndLong, help: "Print only warnings and errors.")
        var quiet = false
        @Flag(help: "Print the summary as one JSON object on standard output. Requires -o FILE.")
        var json = false
        @Flag(help: "Exit with 3 after a possible loss of pages, files or rows, and not only a certain one.")
        var strict: Bool = false
    }
}

// The dashboard as one page without outside assets: its markup and its looks. What it does is in
// DashboardScript.swift.

enum DashboardPage {
    /// Nothing from elsewhere, and nothing to elsewhere.
    static let policy =
        "default-src 'none'; style-src 'unsafe-inline'; script-src 'unsafe-inline'; connect-src 'self';"
        + " img-src data:; base-uri 'none'; form-action 'none'; frame-ancestors 'none'"

    static let html = """
        <!doctype html>
        <html lang="en">
        <head>
        <meta charset="utf-8">
        <meta name="viewport" content="width=device-width, initial-scale=1">
        <title>mocra</title>
        <link rel="icon" href="data:,">
        <style>
        \(style)
        </style>
        </head>
        <body>
        \(markup)
        <script>
        \(script)
        </script>
        </body>
        </html>

        """

    private static let style = """
        :root {
          color-scheme: light dark;
          --ground: light-dark(#f6f7f9, #14171c); --card: light-dark(#fff, #1d2127);
          --ink: light-dark(#1b1f24, #e6e9ee); --soft: light-dark(#5b6470, #9aa4b1);
          --line: light-dark(#d9dee5, #323944); --accent: light-dark(#0b5fcc, #6cb0ff);
          --good: light-dark(#17713a, #5fd08a); --bad: light-dark(#b3261e, #ff8f86);
          --warn: light-dark(#8a5a00, #f2c05a);
        }
        * { box-sizing: border-box; }
        body {
          margin: 0; background: var(--ground); color: var(--ink);
          font: 15px/1.45 system-ui, sans-serif;
        }
        header, main { max-width: 76rem; margin: auto; padding: .75rem 1rem; }
        header { display: flex; flex-wrap: wrap; gap: .5rem 1rem; align-items: center; }
        h1 { font-size: 1.25rem; margin: 0; }
        h2 { font-size: 1rem; margin: 0 0 .5rem; }
        #state { font-weight: 600; }
        .good { color: var(--good); } .bad { color: var(--bad); } .warn { color: var(--warn); }
        .soft { color: var(--soft); }
        form { margin-left: auto; display: flex; gap: .5rem; }
        input, button {
          font: inherit; color: inherit; background: var(--card); border: 1px solid var(--line);
          border-radius: .35rem; padding: .35rem .6rem; min-height: 2.2rem;
        }
        button { cursor: pointer; }
        button:hover { border-color: var(--accent); }
        :focus-visible { outline: 2px solid var(--accent); outline-offset: 1px; }
        section {
          background: var(--card); border: 1px solid var(--line); border-radius: .5rem;
          padding: .75rem 1rem; margin-bottom: 1rem; overflow-x: auto;
        }
        #figures { display: grid; grid-template-columns: repeat(auto-fit, minmax(8.5rem, 1fr)); gap: 1rem; }
        #figures div { display: flex; flex-direction: column-reverse; }
        #figures dd { margin: 0; font-size: 1.5rem; font-variant-numeric: tabular-nums; }
        #figures dt { color: var(--soft); font-size: .85rem; }
        dl { margin: 0; }
        svg { width: 100%; height: 5rem; display: block; }
        polyline { fill: none; stroke: var(--accent); stroke-width: 1.5; vector-effect: non-scaling-stroke; }
        table { border-collapse: collapse; width: 100%; font-variant-numeric: tabular-nums; }
        th, td { text-align: left; padding: .3rem 1.2rem .3rem 0; border-top: 1px solid var(--line); }
        th { color: var(--soft); font-weight: 500; border: 0; }
        td.number, th.number { text-align: right; }
        td.wide { overflow-wrap: anywhere; min-width: 12rem; }
        pre { margin: 0; white-space: pre-wrap; overflow-wrap: anywhere; font-size: .85rem; }
        #log { max-height: 18rem; overflow-y: auto; }
        [hidden] { display: none !important; }
        @media (max-width: 40rem) {
          form { margin-left: 0; width: 100%; } input { flex: 1; min-width: 0; }
          #phases th, #phases td { padding-right: .4rem; }
          /* A row becomes a card, each value below its column's name. */
          #inside thead, #inside td:empty { display: none; }
          #inside tr { display: flex; flex-wrap: wrap; border-top: 1px solid var(--line); }
          #inside td { border: 0; text-align: left; overflow-wrap: anywhere; }
          #inside td::before {
            content: attr(data-label); display: block; color: var(--soft); font-size: .75rem;
          }
        }
        """

    private static let markup = """
        <header>
          <h1 id="name">mocra</h1>
          <span id="state" role="status">…</span>
          <span id="version" class="soft"></span>
          <span id="stale" class="warn" role="status"></span>
          <form id="access">
            <label for="key" class="soft" hidden>API key</label>
            <input id="key" type="password" autocomplete="off" placeholder="API key" aria-label="API key">
            <button>Show all</button>
          </form>
        </header>
        <main>
          <p id="message" class="bad" role="alert" hidden></p>
          <section aria-label="In short"><dl id="figures"></dl>
            <small class="soft">Pages and items since the node started.</small></section>
          <section>
            <h2>Pages a second <small id="scale" class="soft"></small></h2>
            <svg id="chart" viewBox="0 0 120 100" preserveAspectRatio="none" role="img"
              aria-label="Pages a second over the last two minutes"><polyline points=""/></svg>
          </section>
          <section>
            <h2>What fetches take</h2>
            <table id="phases"><thead><tr><th>Phase<th class="number">Half<th class="number">95 %
              <th class="number">99 %<th class="number">Fetches</thead><tbody></tbody></table>
          </section>
          <div id="inside" hidden>
            <section>
              <h2>Runs <button id="pause"></button></h2>
              <table id="runs"><thead><tr><th>Module<th class="number">Pages<th class="number">a second
                <th class="number">Items<th class="number">Queued<th>Then<th></thead>
                <tbody></tbody></table>
            </section>
            <section>
              <h2>Ledger</h2>
              <table id="ledger"><thead><tr><th>Module<th class="number">Found<th class="number">Done
                <th class="number">Queued<th class="number">Leased<th class="number">Filtered
                <th class="number">Dead<th>Balance</thead><tbody></tbody></table>
            </section>
            <section>
              <h2>Queues</h2>
              <table id="queues"><thead><tr><th>Queue<th class="number">Depth<th class="number">Watermark
                <th class="number">Full</thead><tbody></tbody></table>
            </section>
            <section>
              <h2>Last runs</h2>
              <table id="ended"><thead><tr><th>Module<th>State<th class="number">Pages
                <th class="number">Items<th class="number">Dead letters<th>Notes</thead>
                <tbody></tbody></table>
            </section>
            <section>
              <h2>What waits</h2>
              <table id="waiting"><thead><tr><th>Host<th class="number">URLs<th class="number">Delay
                <th class="number">Next in<th>State</thead><tbody></tbody></table>
            </section>
            <section>
              <h2>Slowest hosts</h2>
              <table id="hosts"><thead><tr><th>Host<th class="number">Fetches<th class="number">Mean
                <th class="number">Longest</thead><tbody></tbody></table>
            </section>
            <section>
              <h2>Errors and skips</h2>
              <table id="kinds"><thead><tr><th>Kind<th class="number">Times</thead><tbody></tbody></table>
            </section>
            <section>
              <h2>Dead letters <button id="requeue">Requeue all</button></h2>
              <table id="letters"><thead><tr><th>Page<th>Why<th>When<th></thead>
                <tbody></tbody></table>
              <pre id="letter" tabindex="0" hidden></pre>
            </section>
            <section>
              <h2>Events</h2>
              <table id="events"><thead><tr><th>When<th>Module<th>What</thead><tbody></tbody></table>
            </section>
            <section><h2>Log</h2><pre id="log" tabindex="0"></pre></section>
          </div>
        </main>
        """
}

/// The page that `report` writes, with one section for each benchmark.
struct ReportPage {
    private typealias Entry = (color: Int, result: SavedResult)

    /// The colors are the Okabe-Ito palette, which readers with a color vision deficiency can tell apart.
    private static let style: Markup = """
        :root { color-scheme: light dark; --line: #8884; }
        body { font: 15px/1.45 system-ui, sans-serif; max-width: 78rem; margin: 1.5rem auto; padding: 0 1rem;
            overflow-wrap: break-word; }
        h1 { font-size: 1.5rem; } h2 { font-size: 1.25rem; }
        h3 { font-size: 1.05rem; margin: 1.4rem 0 .4rem; }
        p, ul { margin: .4rem 0; } summary { cursor: pointer; margin: .6rem 0; }
        .c0 { color: #0072b2; } .c1 { color: #e69f00; } .c2 { color: #009e73; } .c3 { color: #cc79a7; }
        .c4 { color: #56b4e9; } .c5 { color: #d55e00; } .c6 { color: #b5aa1f; } .c7 { color: #888; }
        .cards { display: grid; grid-template-columns: repeat(auto-fill, minmax(min(22rem, 100%), 1fr));
            gap: .8rem; }
        .cards.wide { grid-template-columns: repeat(auto-fit, minmax(min(26rem, 100%), 1fr)); }
        figure, article { margin: 0; padding: .7rem; border: 1px solid var(--line); border-radius: 6px;
            min-width: 0; }
        figcaption { font-weight: 600; margin-bottom: .4rem; } article h3 { margin-top: 0; }
        .bars { display: grid; grid-template-columns: fit-content(45%) minmax(0, 1fr) auto; gap: 2px .5rem;
            align-items: center; font-size: 13px; }
        .name { overflow-wrap: anywhere; } .value { text-align: right; }
        .bar { width: 100%; height: 13px; } .bar rect { fill: currentColor; }
        .bar line { stroke: CanvasText; stroke-width: 1.5; }
        .timeline line { stroke: var(--line); } .timeline text { fill: CanvasText; font-size: 11px; }
        polyline { fill: none; stroke: currentColor; stroke-width: 2; stroke-linecap: round;
            stroke-linejoin: round; opacity: .85; }
        .scroll { overflow-x: auto; } table { border-collapse: collapse; font-variant-numeric: tabular-nums; }
        th, td { text-align: left; padding: .15rem 1.2rem .15rem 0; border-bottom: 1px solid var(--line); }
        .worse, .failure, .regressed { color: #d43f3f; font-weight: 600; }
        .better { color: #14915c; font-weight: 600; } .hint { opacity: .75; }
        """

    let results: [SavedResult]

    var document: String {
        let sections = results.map(\.benchmark).distinct.map { benchmark in
            section(benchmark, results.filter { $0.benchmark == benchmark }.enumerated().map { ($0, $1) })
        }
        let page: Markup = """
            <!doctype html>
            <html lang="en"><meta charset="utf-8">
            <meta name="viewport" content="width=device-width, initial-scale=1">
            <meta http-equiv="Content-Security-Policy"
                content="default-src 'none'; style-src 'unsafe-inline'">
            <title>mocra-bench: \(results.map(\.label).joined(separator: ", "))</title>
            <style>\(html: Self.style)</style>
            <h1>mocra-bench report</h1>
            \(each: sections)
            </html>

            """
        return page.source
    }

    private func section(_ benchmark: String, _ entries: [Entry]) -> Markup {
        let comparisons = entries.dropFirst().map { comparison(entries[0].result, $0.result) }
        return """
            <section><h2>\(benchmark)</h2>
            <div class="cards wide">\(each: entries.map(card))</div>
            \(each: comparisons)
            \(html: curves(entries))
            <h3>Measures</h3>
            <p class="hint">A bar is the median round, and its line spans the lowest to the highest.</p>
            <div class="cards">\(each: bars(entries))</div>
            \(html: timelines(entries))
            </section>
            """
    }

    private func card(_ entry: Entry) -> Markup {
        let result = entry.result
        func list(_ fields: [String: String]) -> String {
            fields.sorted { $0.key < $1.key }.map { "\($0.key) \($0.value)" }.joined(separator: ", ")
        }
        let failures = result.failures.map { text -> Markup in "<li class=\"failure\">Failed: \(text)</li>" }
        return """
            <article><h3><span class="c\(entry.color)">■</span> \(result.label)</h3>
            <p>\(result.machine.summary), \(result.machine.system), kernel \(result.machine.kernel)</p>
            <p class="hint">\(result.started); \(list(result.versions)); \(list(result.parameters))</p>
            <ul>\(each: failures + items(result.caveats + result.notes))</ul></article>
            """
    }

    private func bars(_ entries: [Entry]) -> [Markup] {
        let measures = entries.flatMap(\.result.series).flatMap(\.measures)
        return measures.map(\.name).distinct.map { name in
            let groups = seriesNames(entries).map { (name: $0, traces: traces(entries, $0, measure: name)) }
            let heading = measures.first { $0.name == name }?.heading ?? name
            return Plot.bars(heading, groups: groups.filter { !$0.traces.isEmpty })
        }
    }

    /// Plots each compared measure against the size of the state, for the series that record one.
    private func curves(_ entries: [Entry]) -> Markup {
        let sized = entries.map(\.result.seriesBySize)
        let measures = sized.joined().flatMap(\.series.measures).filter { $0.better != nil }
        guard !measures.isEmpty else { return "" }
        let plots = measures.map(\.name).distinct.map { name -> Markup in
            let lines = zip(entries, sized).map { entry, rows in
                rows.compactMap { row -> (size: Double, trace: Plot.Trace)? in
                    guard let measure = row.series[name] else { return nil }
                    return (
                        row.urls, Plot.Trace(color: entry.color, label: entry.result.label, measure: measure)
                    )
                }
            }
            return Plot.curves(measures.first { $0.name == name }?.heading ?? name, lines: lines)
        }
        return """
            <h3>Cost against size</h3><p class="hint">The size is in stored URLs, on a logarithmic axis.</p>
            <div class="cards">\(each: plots)</div>
            """
    }

    /// The per-second plots. With several series, all but each one's first measure are collapsed.
    private func timelines(_ entries: [Entry]) -> Markup {
        let plots = seriesNames(entries).map { series -> [Markup] in
            let measures = entries.flatMap(\.result.series).filter { $0.name == series }.flatMap(\.measures)
            return measures.filter { $0.samples != nil }.map(\.name).distinct.map { name in
                let traces = traces(entries, series, measure: name)
                return Plot.timeline("\(series): \(traces[0].measure.heading)", traces: traces)
            }
        }
        let sampled = plots.filter { !$0.isEmpty }
        guard !sampled.isEmpty else { return "" }
        let shown = sampled.count == 1 ? sampled[0] : sampled.map { $0[0] }
        let folded = sampled.count == 1 ? [] : sampled.flatMap { $0.dropFirst() }
        let more: Markup =
            "<details><summary>More measures</summary><div class=\"cards\">\(each: folded)</div></details>"
        return """
            <h3>Second by second</h3><p class="hint">Each line is one round.</p>
            <div class="cards">\(each: shown)</div>\(each: folded.isEmpty ? [] : [more])
            """
    }

    private func comparison(_ baseline: SavedResult, _ candidate: SavedResult) -> Markup {
        let comparison = ResultComparison(
            baseline, candidate, thresholdPercent: ResultComparison.defaultThresholdPercent)
        let table = comparison.table
        let header = table[0].map { text -> Markup in "<th>\(text)</th>" }
        let rows = zip(table.dropFirst(), comparison.rows).map { cells, row -> Markup in
            let verdict = row.change.verdict.rawValue
            let figures = cells.dropLast().map { text -> Markup in "<td>\(text)</td>" }
            return "<tr>\(each: figures)<td class=\"\(verdict)\">\(verdict)</td></tr>"
        }
        let conclusion = comparison.conclusion
        return """
            <h3>\(candidate.label) compared with \(baseline.label)</h3>
            <p class="\(String(describing: conclusion.outcome))">\(conclusion.text)</p>
            <div class="scroll"><table><tr>\(each: header)</tr>\(each: rows)</table></div>
            <ul class="hint">\(each: items([comparison.legend] + comparison.differences))</ul>
            """
    }

    private func items(_ texts: [String]) -> [Markup] { texts.map { "<li>\($0)</li>" } }

    private func seriesNames(_ entries: [Entry]) -> [String] {
        entries.flatMap(\.result.series).map(\.name).distinct
    }

    private func traces(_ entries: [Entry], _ series: String, measure: String) -> [Plot.Trace] {
        entries.flatMap { entry in
            entry.result.series.filter { $0.name == series }.compactMap { $0[measure] }
                .map { Plot.Trace(color: entry.color, label: entry.result.label, measure: $0) }
        }
    }
}

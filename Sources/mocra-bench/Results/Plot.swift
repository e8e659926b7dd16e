internal import Glibc

/// The report's charts. Every value axis starts at zero, so that sizes can be compared by eye.
enum Plot {
    /// One result's values of a measure.
    struct Trace {
        var color: Int
        var label: String
        var measure: Measure
    }

    /// The number of colors, each of which has a class in `ReportPage`'s style sheet.
    static let colorCount: Int = 8

    /// For each series, a bar per result at the median, with a whisker from the lowest round to the highest.
    static func bars(_ heading: String, groups: [(name: String, traces: [Trace])]) -> Markup {
        let top = groups.flatMap(\.traces).map(\.measure.figures.high).max() ?? 0
        func percent(_ value: Double) -> Double { top > 0 ? max(0, value) / top * 100 : 0 }
        let rows = groups.map { group -> Markup in
            let bars = group.traces.map { trace -> Markup in
                let figures = trace.measure.figures
                return """
                    <svg class="bar c\(trace.color)"><title>\(trace.label): \(Display.spread(figures))</title>
                    <rect width="\(percent(figures.median))%" height="100%"/>
                    <line x1="\(percent(figures.low))%" x2="\(percent(figures.high))%" y1="50%" y2="50%"/>
                    </svg><span class="value">\(Display.number(figures.median))</span>
                    """
            }
            return """
                <span class="name" style="grid-row: span \(bars.count)">\(group.name)</span>
                \(each: bars)
                """
        }
        return "<figure><figcaption>\(heading)</figcaption><div class=\"bars\">\(each: rows)</div></figure>"
    }

    /// The per-second samples, with a line for each round of each result.
    static func timeline(_ heading: String, traces: [Trace]) -> Markup {
        let rounds = traces.flatMap { $0.measure.samples ?? [] }
        let seconds = max(2, rounds.map(\.count).max() ?? 0)
        let top = axisEnd(above: rounds.joined().max() ?? 0)
        func x(_ second: Int) -> Double { 62 + 288 * Double(second - 1) / Double(seconds - 1) }
        let ticks = [1, (seconds + 1) / 2, seconds].distinct.map { second -> Markup in
            "<text x=\"\(x(second))\" y=\"137\" text-anchor=\"middle\">\(second) s</text>"
        }
        let lines = traces.flatMap { trace in
            (trace.measure.samples ?? []).filter { !$0.isEmpty }.enumerated().map { round, values -> Markup in
                let points = values.enumerated().map { index, value -> Markup in
                    "\(x(index + 1)),\(y(value, top))"
                }
                // The first point is repeated, so that a round of one sample shows as a dot.
                return """
                    <polyline class="c\(trace.color)" points="\(each: [points[0]] + points)">
                    <title>\(trace.label), round \(round + 1)</title></polyline>
                    """
            }
        }
        return chart(heading, top: top, ticks + lines)
    }

    /// A line for each result through its median rounds, over a logarithmic axis. Sizes are at least 1.
    static func curves(_ heading: String, lines: [[(size: Double, trace: Trace)]]) -> Markup {
        let exponents = lines.joined().map { log10($0.size) }
        let first = floor(exponents.min() ?? 0)
        let last = max(first + 1, ceil(exponents.max() ?? 0))
        let top = axisEnd(above: lines.joined().map(\.trace.measure.figures.median).max() ?? 0)
        func x(_ size: Double) -> Double { 62 + 288 * (log10(size) - first) / (last - first) }
        let ticks = stride(from: first, through: last, by: 1).map { exponent -> Markup in
            let size = pow(10, exponent)
            let label = ShortCount(Int(size)).description
            return "<text x=\"\(x(size))\" y=\"137\" text-anchor=\"middle\">\(label)</text>"
        }
        let marks = lines.filter { !$0.isEmpty }.map { line -> Markup in
            var points: [Markup] = []
            var dots: [Markup] = []
            for (size, trace) in line {
                let figures = trace.measure.figures
                points.append("\(x(size)),\(y(figures.median, top))")
                dots.append(
                    """
                    <circle cx="\(x(size))" cy="\(y(figures.median, top))" r="3" fill="currentColor">
                    <title>\(trace.label): \(Display.spread(figures)) at \(Display.number(size))</title>
                    </circle>
                    """)
            }
            return """
                <g class="c\(line[0].trace.color)"><polyline points="\(each: points)"/>\(each: dots)</g>
                """
        }
        return chart(heading, top: top, ticks + marks)
    }

    private static func chart(_ heading: String, top: Double, _ marks: [Markup]) -> Markup {
        let grid = [0, top / 2, top].map { value -> Markup in
            """
            <line x1="62" x2="350" y1="\(y(value, top))" y2="\(y(value, top))"/>
            <text x="56" y="\(y(value, top) + 4)" text-anchor="end">\(Display.number(value))</text>
            """
        }
        return """
            <figure><figcaption>\(heading)</figcaption>
            <svg class="timeline" viewBox="0 0 372 142" role="img" aria-label="\(heading)">
            \(each: grid + marks)</svg></figure>
            """
    }

    private static func y(_ value: Double, _ top: Double) -> Double { 120 - 110 * max(0, value) / top }

    private static func axisEnd(above value: Double) -> Double {
        guard value > 1e-9 else { return 1 }
        let scale = pow(10, floor(log10(value)))
        let steps: [Double] = [1, 1.2, 1.6, 2, 3, 4, 5, 6, 8]
        return scale * (steps.first { $0 * scale >= value } ?? 10)
    }
}

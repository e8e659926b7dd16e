internal import CMocraJSON

/// The data in JavaScript source, as JSON. See mocra_script.h for what counts as a literal.
enum ScriptLiterals {
    /// Calls `body` with each value and the offset behind it.
    ///
    /// - Parameter name: Nil finds all outermost objects and arrays.
    static func forEach(
        in script: [UInt8], named name: String? = nil, faults: ExtractionFaults,
        _ body: (JSONDocument, _ end: Int) -> Void
    ) {
        let global = name.map { $0.hasPrefix("window.") ? String($0.dropFirst("window.".count)) : $0 }
        unsafe (global ?? "").withCString { name in
            unsafe script.withUnsafeBufferPointer { script in
                let scan = unsafe mocra_script_scan_new(
                    script.baseAddress, script.count, global == nil ? nil : name)
                defer { unsafe mocra_script_scan_free(scan) }
                var value = unsafe mocra_script_value()
                while unsafe mocra_script_next(scan, &value) {
                    let json = unsafe UnsafeBufferPointer(start: value.json, count: value.length)
                    let text = unsafe String(decoding: json, as: UTF8.self)
                    if let document = try? JSONDocument(Array(text.utf8).span, faults: faults) {
                        body(document, unsafe value.end)
                    }
                }
            }
        }
    }

    static func all(in script: String, named name: String? = nil, faults: ExtractionFaults) -> [JSONDocument]
    {
        var documents: [JSONDocument] = []
        forEach(in: Array(script.utf8), named: name, faults: faults) { document, _ in
            documents.append(document)
        }
        return documents
    }
}

extension JSONSelection {
    /// The values that these scripts assign to `name`.
    package init(js name: String, in scripts: [String], faults: ExtractionFaults) {
        let documents = scripts.flatMap { ScriptLiterals.all(in: $0, named: name, faults: faults) }
        self.init(path: name, nodes: documents.map(\.root), faults: faults)
    }
}

extension HTMLDocument {
    /// The values that the page's scripts assign or pass to a name: `js("__STATE__").json("$.items[*]")`.
    ///
    /// No script runs. Inside an object or array, a value that is not a literal becomes null.
    ///
    /// Complexity: a pass over the scripts, the first time for each name.
    public func js(_ name: String) -> JSONSelection {
        scriptValues.value(for: name) {
            JSONSelection(js: name, in: css("script").map(\.writtenText), faults: faults)
        }
    }
}

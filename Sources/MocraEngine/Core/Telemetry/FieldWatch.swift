import Synchronization

/// How often a required field was missing from a step's items.
public struct MissingField: Sendable, Equatable {
    public var module: String
    public var node: String
    public var field: String
    /// The items that lacked it.
    public var count: Int
    /// All items of the step.
    public var items: Int

    /// Whether the site has probably changed: the field is missing from a tenth of at least twenty items.
    public var isAlarming: Bool { items >= 20 && count * 10 >= items }
}

extension MissingField: CustomStringConvertible {
    /// One sentence for the user.
    public var description: String {
        let share = "\(HumanText.count(count)) of \(HumanText.count(items, "item"))"
        let question = isAlarming ? ": has the site changed?" : ""
        return "field \"\(field)\" of \(module)/\(node) in \(share)\(question)"
    }
}

/// Counts missing required fields across all lanes, to detect that a site has changed.
///
/// Isolation: any thread.
package final class FieldWatch: Sendable {
    private struct Node: Hashable {
        var module: String
        var key: String
    }

    private struct Count {
        var items = 0
        var missing: [String: Int] = [:]
        var told: Set<String> = []
    }

    private let counts = Mutex<[Node: Count]>([:])
    private let events: EventBus

    init(_ events: EventBus) { self.events = events }

    /// Counts a page's items, including the incomplete ones. `missing` says how many lacked each field.
    package func saw(_ items: Int, missing: [String: Int], module: String, node: String) {
        let alarms = counts.withLock { counts -> [MissingField] in
            var count = counts[Node(module: module, key: node)] ?? Count()
            count.items += items
            count.missing.merge(missing) { $0 + $1 }
            var alarms: [MissingField] = []
            for field in missing.keys where !count.told.contains(field) {
                let report = MissingField(
                    module: module, node: node, field: field, count: count.missing[field] ?? 0,
                    items: count.items)
                guard report.isAlarming else { continue }
                count.told.insert(field)
                alarms.append(report)
            }
            counts[Node(module: module, key: node)] = count
            return alarms
        }
        for alarm in alarms { events.tell(.fieldMissing(alarm)) }
    }

    /// The missing fields, most frequent first.
    func report() -> [MissingField] {
        let fields = counts.withLock { counts in
            counts.flatMap { node, count in
                count.missing.map {
                    MissingField(
                        module: node.module, node: node.key, field: $0, count: $1, items: count.items)
                }
            }
        }
        return fields.sorted {
            ($1.count, $0.module, $0.node, $0.field) < ($0.count, $1.module, $1.node, $1.field)
        }
    }
}

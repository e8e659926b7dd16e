import CMocraHTML
import MocraContent
import TestSupport

/// Parses a page whose source ends at a guard page. `find` lists the nodes that have an attribute.
func withGuardedPage<Result>(_ html: [UInt8], _ body: (PageTree, _ find: (String) -> [Node]) -> Result)
    -> Result
{
    let guarded = GuardedBytes(capacity: html.count + 1)
    return unsafe guarded.with(html, .beforeGuard) { data, count in
        var parsed = unsafe mocra_html_tree()
        let result = unsafe mocra_html_tree_init(&parsed, data, count, false)
        precondition(result == 0, "no memory for a page")
        defer { unsafe mocra_html_tree_free(&parsed) }
        return unsafe withUnsafePointer(to: &parsed) { tree in
            func find(_ name: String) -> [Node] {
                var value = mocra_html_range()
                return unsafe (0..<tree.pointee.count).filter {
                    unsafe mocra_html_tree_attribute(tree, $0, name, name.utf8.count, &value)
                }
            }
            return unsafe PageTree.with(tree) { body($0, find) }
        }
    }
}

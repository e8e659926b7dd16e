#if Macros
import SwiftCompilerPlugin
import SwiftSyntaxMacros

@main
struct Plugin: CompilerPlugin {
    let providingMacros: [any Macro.Type] = [MessagePackMacro.self]
}
#else
/// A build of the whole package includes every target, even without the trait and so without swift-syntax.
@main
enum Plugin {
    static func main() { fatalError("the macro needs the package trait Macros") }
}
#endif

// `import MocraEngine` offers the public API of all layers below it.
@_exported public import MocraCore

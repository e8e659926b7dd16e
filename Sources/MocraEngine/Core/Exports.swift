// `import MocraCore` offers the public API of all layers below it.
@_exported public import MocraConfiguration

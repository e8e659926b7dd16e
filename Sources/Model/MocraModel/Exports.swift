@_exported public import MocraExtraction
@_exported public import MocraStore

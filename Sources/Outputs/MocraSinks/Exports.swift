@_exported public import MocraModel

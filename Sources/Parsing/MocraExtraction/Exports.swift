@_exported public import MocraSupport

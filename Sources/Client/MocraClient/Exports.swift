@_exported public import MocraFastPath

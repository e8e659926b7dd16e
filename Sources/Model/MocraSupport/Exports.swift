@_exported public import MocraHTTPRules

@_exported public import MocraHTTP
@_exported public import MocraMessaging

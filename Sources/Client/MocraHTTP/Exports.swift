@_exported public import MocraMessaging

@_exported public import MocraSinks

/// This release of mocra.
package enum Release {
    package static let version: String = "0.9.0"
}

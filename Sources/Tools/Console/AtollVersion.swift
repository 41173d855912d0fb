/// The version of the program.
package enum AtollVersion {
    package static let text = "0.1.0"
}

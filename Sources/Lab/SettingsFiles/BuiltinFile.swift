internal import BuiltinAssets

/// A YAML file of `simulations/` that is embedded in the program.
package struct BuiltinFile: Sendable {
    package let name: String
    package let text: String

    /// In the order in which a comparison runs them.
    package static let workloads = files(in: "workloads")
    package static let maps = files(in: "regions")
    package static let scenarios = files(in: "scenarios").sorted { $0.name < $1.name }

    private static func files(in folder: String) -> [BuiltinFile] {
        var files: [BuiltinFile] = []
        var index = 0
        while let asset = atoll_builtin_asset(index)?.pointee {
            if String(cString: asset.folder) == folder {
                files.append(BuiltinFile(name: String(cString: asset.name), text: String(cString: asset.text)))
            }
            index += 1
        }
        return files
    }
}

internal import DashboardAssets
internal import Foundation

/// The dashboard's templates and static files by path, such as `static/base.css`.
package struct DashboardFiles: Sendable {
    package let contents: [String: [UInt8]]

    /// The files in the program.
    package static let embedded: DashboardFiles = {
        var contents: [String: [UInt8]] = [:]
        var index = 0
        while let asset = atoll_dashboard_asset(index)?.pointee {
            contents[String(cString: asset.path)] = Array(UnsafeBufferPointer(start: asset.bytes, count: asset.size))
            index += 1
        }
        return DashboardFiles(contents: contents)
    }()

    /// Reads a copy of `Sources/Frontends/DashboardAssets`, so that a developer sees changes without a build.
    package static func read(_ directory: String) throws -> DashboardFiles {
        var contents: [String: [UInt8]] = [:]
        for folder in ["static", "templates"] {
            for name in try FileManager.default.contentsOfDirectory(atPath: "\(directory)/\(folder)") {
                contents["\(folder)/\(name)"] = Array(try Data(contentsOf: URL(fileURLWithPath: "\(directory)/\(folder)/\(name)")))
            }
        }
        return DashboardFiles(contents: contents)
    }
}

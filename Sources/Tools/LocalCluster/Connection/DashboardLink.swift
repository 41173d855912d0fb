import APIClient
import APISchema
package import Console
import FileAPI
import Foundation
import Primitives

/// Login links for the dashboard.
package enum DashboardLink {
    /// A link to the overview, or to the page of the file system with this name or id.
    package static func create(_ cluster: any ClusterSelection, name: FilesystemName?, environment: String, region: String?) async throws
        -> String
    {
        try await Connection.run(cluster, region.map { .region($0) } ?? .last, "dashboard") { connection in
            guard let name else { return try await connection.client.loginLink(to: "/") }
            let found = try await connection.client.filesystems(environment: environment, fresh: true).filter {
                $0.name == name.name || $0.id.description == name.name
            }
            guard let first = found.first else {
                throw CommandFailure(
                    "dashboard", name.name, "there is no such file system in environment \(environment)",
                    hint: "see `atoll volume list` and `atoll nfs list`")
            }
            try name.require(first.id.kind, "dashboard")
            return try await connection.client.loginLink(to: page(of: first))
        }
    }

    /// Opens the link in the user's browser. False if there is none to open.
    package static func open(_ link: String) async -> Bool {
        let variables = ProcessInfo.processInfo.environment
        let hasDisplay = ["DISPLAY", "WAYLAND_DISPLAY"].contains { !(variables[$0] ?? "").isEmpty }
        guard let program = variables["BROWSER"].flatMap({ $0.isEmpty ? nil : $0 }) ?? (hasDisplay ? "xdg-open" : nil) else { return false }
        let process = Process()
        process.executableURL = URL(fileURLWithPath: "/usr/bin/env")
        process.arguments = ["--", program, link]
        (process.standardInput, process.standardOutput, process.standardError) = (
            FileHandle.nullDevice, FileHandle.nullDevice, FileHandle.nullDevice
        )
        guard (try? process.run()) != nil else { return false }
        // A browser that was not yet running does not exit, so only an early failure counts.
        for _ in 0..<40 where process.isRunning { try? await Task.sleep(for: .milliseconds(50)) }
        return process.isRunning || process.terminationStatus == 0
    }

    private static func page(of filesystem: FilesystemReport) -> String {
        let parts = filesystem.environment.split(separator: "/").map { PercentCoding.encode($0.utf8) }
        let query = parts.last == "main" ? "" : "?environment=\(parts.last ?? "")"
        return "/apps/\(parts.count == 2 ? parts[0] : "default")/\(PercentCoding.encode(filesystem.label))\(query)"
    }
}

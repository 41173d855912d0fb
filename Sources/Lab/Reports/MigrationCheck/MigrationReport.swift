package import Foundation
package import Workloads

/// The results of the migration check, as `atoll migrate check --json` prints them and `report.json` has them under `migration`
/// (docs/reference/migration.md).
package struct MigrationReport: Codable, Sendable, Equatable {
    package enum Outcome: String, Codable, Sendable {
        case clean, findings
        /// There are no findings, but the recordings may hide some.
        case inconclusive
    }

    package struct Filesystem: Codable, Sendable, Equatable {
        package var name: String
        package var hostCount: Int
        package var operationCount: Int
        package var findingCount: Int
        /// A summary of all findings.
        package var groups: [Group]
        /// The first `findingsMax`, the most serious kinds first.
        package var findings: [Finding]
    }

    package struct Finding: Codable, Sendable, Equatable {
        package var kind: MigrationFinding.Kind
        package var path: String
        package var concurrent: Bool
        package var hostCount: Int
        package var hosts: [String]
        package var remedy: String
    }

    /// The findings that have one kind and the same `concurrent`.
    package struct Group: Codable, Sendable, Equatable {
        package var kind: MigrationFinding.Kind
        package var concurrent: Bool
        package var count: Int
        /// They may cover fewer than `count` paths.
        package var patterns: [PathPattern]
    }

    package static let findingsMax = 10_000

    package private(set) var schema = 1
    package private(set) var result = Outcome.clean
    package private(set) var filesystems: [Filesystem]
    /// Why findings may be missing.
    package private(set) var warnings: [String]

    package init(_ results: [MigrationResult], warnings: [String] = []) {
        let gaps = results.flatMap(\.gaps)
        filesystems = results.map(Self.filesystem)
        self.warnings =
            warnings + RecordingGap.Kind.allCases.compactMap { kind in kind.warning(for: gaps.filter { $0.kind == kind }.map(\.recording)) }
        conclude()
    }

    /// Adds the results of other file systems.
    package func merging(_ other: MigrationReport?) -> MigrationReport {
        var merged = self
        merged.filesystems += other?.filesystems ?? []
        merged.warnings += other?.warnings ?? []
        merged.conclude()
        return merged
    }

    private mutating func conclude() {
        result = filesystems.contains { $0.findingCount > 0 } ? .findings : warnings.isEmpty ? .clean : .inconclusive
    }

    private static func filesystem(_ result: MigrationResult) -> Filesystem {
        var groups: [Group] = []
        for concurrent in [true, false] {
            for kind in MigrationFinding.Kind.allCases {
                let paths = result.findings.filter { $0.kind == kind && $0.isConcurrent == concurrent }.map(\.path)
                guard !paths.isEmpty else { continue }
                groups.append(Group(kind: kind, concurrent: concurrent, count: paths.count, patterns: PathPattern.covering(paths)))
            }
        }
        let findings = result.findings.prefix(findingsMax).map {
            Finding(
                kind: $0.kind, path: $0.path, concurrent: $0.isConcurrent, hostCount: $0.hostCount, hosts: $0.hosts, remedy: $0.kind.remedy)
        }
        return Filesystem(
            name: result.filesystem, hostCount: result.hostCount, operationCount: result.operationCount,
            findingCount: result.findings.count, groups: groups, findings: findings)
    }

    package func json() throws -> Data {
        let encoder = JSONEncoder()
        encoder.keyEncodingStrategy = .convertToSnakeCase
        encoder.outputFormatting = [.prettyPrinted, .sortedKeys, .withoutEscapingSlashes]
        return try encoder.encode(self) + Data("\n".utf8)
    }
}

import APIClient
import APISchema
import ArgumentParser
import FileAPI
import Primitives

/// `clone` of either kind, into either kind.
struct VolumeClone: AsyncParsableCommand {
    static let configuration = CommandConfiguration(
        commandName: "clone",
        abstract: "Clone a volume, or a past version of it, without copying data.")
    @Argument(help: "Source volume.") var source: String
    @Argument(help: "Name of the clone.") var name: String
    @Option(name: .customLong("at"), help: "Version to clone, such as 3 or v3.") var version: String?
    @OptionGroup var clone: CloneArguments
    @OptionGroup var target: TargetOptions
    @OptionGroup var output: OutputOptions
    func run() async throws {
        let verb = FilesystemVerb(kind: .volume, verb: "clone", target: target)
        let version = try version.map { try VersionText.read($0, verb.operation) }
        try await verb.clone(source, name, version: version, clone, json: output.json)
    }
}

struct NFSClone: AsyncParsableCommand {
    static let configuration = CommandConfiguration(
        commandName: "clone", abstract: "Clone a network file system without copying data.")
    @Argument(help: "Source network file system.") var source: String
    @Argument(help: "Name of the clone.") var name: String
    @OptionGroup var clone: CloneArguments
    @OptionGroup var target: TargetOptions
    @OptionGroup var output: OutputOptions
    func run() async throws {
        try await FilesystemVerb(kind: .nfs, verb: "clone", target: target).clone(source, name, version: nil, clone, json: output.json)
    }
}

/// What a clone shall be.
struct CloneArguments: ParsableArguments {
    @Option(name: .customLong("to"), help: "Kind of the clone: nfs or volume (default: same as the source).") var kind: String?
    @Option(help: "Primary or home region of the clone (default: same as the source).") var home: String?
    @Option(help: "For volumes: durability level, one of region, majority (default) or all.") var durability: String?
    @OptionGroup var retention: RetentionOptions
}

extension FilesystemVerb {
    func clone(_ source: String, _ name: String, version: VersionID?, _ wanted: CloneArguments, json: Bool) async throws {
        guard let to = wanted.kind.map({ word in FilesystemKind.allCases.first { $0.word == word } }) ?? kind else {
            throw CommandFailure.usage(operation, "--to \(wanted.kind ?? "")", "expected nfs or volume")
        }
        let retention = try wanted.retention.change(operation)
        guard to == .volume || retention.isEmpty else {
            throw CommandFailure.usage(
                operation, name, "a network file system has no versions", hint: "add --to volume, or omit --keep-versions and --keep-for")
        }
        try await run { connection in
            let found = try await find(source, connection)
            var new = NewFilesystem(
                kind: to, name: name, environment: target.environment, region: wanted.home.map { RegionID($0) } ?? found.region,
                durability: wanted.durability)
            new.retention = retention
            let report: FilesystemReport
            do {
                report = try await connection.client.clone(found.id, version: version, as: new)
            } catch let failure as FileFailure where failure.object.contains(found.id.description) || failure.object == "catalog" {
                report = try await FailureNames(found, operation).run { throw failure }
            }
            let kept = try await confirmedRetention(retention, of: report, connection)
            guard !json else { return Show.json { report.write(to: &$0) } }
            let what = version.map { " at \($0)" } ?? ""
            Terminal.line("Cloned \(kind.noun) '\(source)'\(what) into \(to.noun) '\(name)' (\(report.id)).")
            Terminal.line("It is stored in \(report.location): \(report.durability).")
            if to == .volume { showRetention(kept) }
        }
    }
}

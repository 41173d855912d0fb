import Foundation
import Testing

/// The rules of the source layout (docs/internals/architecture.md#modules).
@Suite struct LayoutTests {
    private static func dependencies(of target: String) -> Set<String> {
        let direct = ImportTests.table[target] ?? []
        return direct.reduce(direct) { $0.union(dependencies(of: $1)) }
    }

    @Test(arguments: ImportTests.table.keys.sorted())
    func noTargetImportsAHigherLayer(target: String) throws {
        func rank(_ name: String) throws -> Int { try #require(ImportTests.layer(of: name).flatMap(ImportTests.layers.firstIndex)) }
        for module in ImportTests.table[target]! { #expect(try rank(module) <= rank(target), "\(target) imports \(module)") }
    }

    @Test(arguments: ImportTests.targets(in: "Frontends") + ImportTests.targets(in: "Client"))
    func frontEndsAndClientsDoNotDependOnTheNode(target: String) {
        #expect(Self.dependencies(of: target).isDisjoint(with: ["NodeRuntime", "NodeCore", "Namespace"]))
    }

    @Test func theExecutableOnlyParsesAndPrints() throws {
        let lines = try ImportTests.sources("atoll").map { try ImportTests.lines($0).count - 1 }.reduce(0, +)
        #expect((1...5_000).contains(lines), "move logic into a target of Sources/Tools")
        for file in ImportTests.table.keys.flatMap(ImportTests.sources) {
            #expect(!ImportTests.imports(try ImportTests.lines(file)).contains("ArgumentParser"), "\(file.lastPathComponent)")
        }
    }

    @Test func theTableOfOperationsHasNoDefault() throws {
        let file = try #require(ImportTests.sources("FileAPI").first { $0.lastPathComponent == "FileOperation+Traits.swift" })
        for line in try ImportTests.lines(file) {
            #expect(line.prefixMatch(of: /\s*(default|case _)\b/) == nil, "list the operations, so that a new one does not compile")
        }
    }

    @Test(arguments: (ImportTests.table.keys + ["atoll"]).sorted())
    func typesStaySmall(target: String) throws {
        let limit = target == "NodeCore" ? 1_800 : 2_500
        let types = NodePartsTests.types(in: try ImportTests.sources(target).flatMap(ImportTests.lines))
        #expect(!types.isEmpty)
        for (type, lines) in types { #expect(lines.count <= limit, "\(type) has \(lines.count) lines; split off a type") }
    }

    @Test func foldersStaySmall() {
        let files = (ImportTests.table.keys + ["atoll"]).flatMap(ImportTests.sources)
        for (folder, files) in Dictionary(grouping: files, by: { $0.deletingLastPathComponent().path }) {
            #expect(files.count <= 25, "\(folder) has \(files.count) files; add topic folders")
        }
    }
}

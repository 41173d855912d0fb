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

    @Test func foldersStaySmall() {
        let files = (ImportTests.table.keys + ["atoll"]).flatMap(ImportTests.sources)
        for (folder, files) in Dictionary(grouping: files, by: { $0.deletingLastPathComponent().path }) {
            #expect(files.count <= 25, "\(folder) has \(files.count) files; add topic folders")
        }
    }

    @Test func typesOfTheNodeStaySmall() throws {
        let types = try ImportTests.sources("NodeCore").flatMap { Self.storedProperties(try ImportTests.lines($0)) }
        #expect(types.contains { $0.type == "NodeState" && $0.count > 0 })
        for (type, count) in types { #expect(count <= 25, "\(type) has \(count) stored properties; split off a part") }
    }

    @Test func storedPropertiesAreCounted() {
        let source = """
            package struct Outer {
                static let limit = 1
                private(set) var a = 0
                let b: () -> Int = { 1 }
                var computed: Int { a }
                struct Inner {
                    var c: Int?
                }
                func f() {
                    let local = 1
                }
                package var d: Int
            }
            """
        let found = Self.storedProperties(source.components(separatedBy: "\n"))
        #expect(found.map { "\($0.type) \($0.count)" } == ["Outer 3", "Inner 1"])
    }

    /// Relies on the formatter's indentation.
    private static func storedProperties(_ lines: [String]) -> [(type: String, count: Int)] {
        lines.indices.compactMap { start in
            guard lines[start].hasSuffix("{"), let type = lines[start].prefixMatch(of: /( *)(?:[@\w]+ )*(?:struct|class|actor) (\w+)/)
            else { return nil }
            let body = lines[(start + 1)...].prefix { $0 != type.1 + "}" }
            let count = body.count { line in
                guard let member = line.prefixMatch(of: /( *)((?:[@\w()]+ )*)(?:var|let) [^={]*([={]|$)/) else { return false }
                return member.1.count == type.1.count + 4 && !member.2.contains("static") && member.3 != "{"
            }
            return (String(type.2), count)
        }
    }
}

import APISchema
import Console

/// The file that identifies a backup store and its format.
enum StoreMarker {
    static let name = "atoll-backup.json"
    /// A store keeps version 1 until it holds tagged versions, whose objects an older program would delete as unused, or a volume
    /// with regions, which it would restore everywhere.
    static let version: UInt64 = 2

    static func make(version: UInt64 = 1, id: String = DirectoryStore.randomName()) -> [UInt8] {
        Array((#"{"format": "atoll-backup", "version": \#(version), "id": "\#(id)"}"# + "\n").utf8)
    }

    static func id(in bytes: [UInt8], of location: String, _ operation: String) throws -> String {
        let json = try? JSONParser.parse(bytes)
        let found = json?["format"]?.text == "atoll-backup" ? json?["version"]?.uint64 : nil
        if let found, found > version {
            throw CommandFailure(
                operation, location, "it has backup format \(found), and this program supports format \(version)", hint: "upgrade atoll")
        }
        guard found ?? 0 >= 1, let id = json?["id"]?.text, id.utf8.count == 16, UInt64(id, radix: 16) != nil else {
            throw CommandFailure(operation, location, "\(name) is damaged", hint: "use another copy of that file")
        }
        return id
    }
}

internal import Foundation

/// One profile of an AWS configuration or credentials file.
struct AWSProfile {
    /// The values by section and lowercase key. A nested setting has the key `parent.child`.
    private var sections: [String: [String: String]] = [:]
    private var order: [String] = []
    private(set) var section: String
    private(set) var path = ""

    /// The profile that the user has selected.
    static var selectedName: String { chosenName ?? "default" }
    static var isNamed: Bool { chosenName != nil }
    private static var chosenName: String? { variable("AWS_PROFILE") ?? variable("AWS_DEFAULT_PROFILE") }

    /// The selected profile of the user's configuration file. It is empty if there is no such file.
    static func configured() throws(BucketFailure) -> AWSProfile {
        guard let path = try userFile("config", or: "AWS_CONFIG_FILE") else { return AWSProfile(text: "", section: "") }
        var profile = try AWSProfile(path: path, section: "profile \(selectedName)", kind: "configuration")
        // Of its two spellings, the later one counts.
        if selectedName == "default", profile.order.last(where: [profile.section, "default"].contains) == "default" {
            profile.section = "default"
        }
        return profile
    }

    /// The same of the user's credentials file.
    static func shared() throws(BucketFailure) -> AWSProfile {
        guard let path = try userFile("credentials", or: "AWS_SHARED_CREDENTIALS_FILE") else { return AWSProfile(text: "", section: "") }
        return try AWSProfile(path: path, section: selectedName, kind: "credentials")
    }

    /// The file that the variable names, or else the one in `~/.aws`. Nil if this user cannot find it.
    private static func userFile(_ name: String, or override: String) throws(BucketFailure) -> String? {
        // An empty value names no file.
        let path = expanded(getenv(override).map { String(cString: $0) } ?? "~/.aws/\(name)")
        if access(path, F_OK) == 0 { return path }
        guard !path.contains("$") else { throw BucketFailure("a variable within \(override) is not supported; give it the whole path") }
        return nil
    }

    static func expanded(_ path: String) -> String {
        guard path.hasPrefix("~/"), let home = variable("HOME") else { return path }
        return home + path.dropFirst()
    }

    init(path: String, section: String, kind: String) throws(BucketFailure) {
        guard let file = FileHandle(forReadingAtPath: path) else {
            throw BucketFailure("cannot read the \(kind) file \(path): \(String(cString: strerror(errno)))")
        }
        self.init(text: String(decoding: (try? file.read(upToCount: 1 << 20)) ?? Data(), as: UTF8.self), section: section)
        self.path = path
    }

    private init(text: String, section: String) {
        self.section = section
        let blank = CharacterSet.whitespaces.union(["\u{FEFF}"])
        var current = "default"
        var parent: (key: String, indent: Int)?
        for raw in text.split(whereSeparator: \.isNewline) {
            let (line, indent) = (raw.trimmingCharacters(in: blank), raw.prefix(while: \.isWhitespace).count)
            if line.isEmpty || line.hasPrefix("#") || line.hasPrefix(";") { continue }
            if line.hasPrefix("[") {
                let name = line.dropFirst().prefix { $0 != "]" }
                let words = name.filter { !"\"'".contains($0) }.split(whereSeparator: \.isWhitespace)
                (current, parent) = (
                    name.hasPrefix("profile") || name.hasPrefix("services") ? words.joined(separator: " ") : String(name), nil
                )
                order.append(current)
                sections[current] = sections[current] ?? [:]
                continue
            }
            let fields = line.split(maxSplits: 1, omittingEmptySubsequences: false) { "=:".contains($0) }.map {
                $0.trimmingCharacters(in: blank)
            }
            guard fields.count == 2 else { continue }
            let key = fields[0].lowercased()
            if let parent, indent > parent.indent {
                sections[current, default: [:]]["\(parent.key).\(key)"] = fields[1]
            } else if fields[1].isEmpty {
                parent = (key, indent)
            } else {
                (sections[current, default: [:]][key], parent) = (fields[1], nil)
            }
        }
    }

    var exists: Bool { sections[section] != nil }

    /// As in Python's INI files, every section inherits from `[DEFAULT]`.
    subscript(key: String) -> String? { sections[section].flatMap { $0[key] ?? sections["DEFAULT"]?[key] } }

    var s3Endpoint: String? { self["services"].flatMap { sections["services \($0)"]?["s3.endpoint_url"] } ?? self["endpoint_url"] }
}

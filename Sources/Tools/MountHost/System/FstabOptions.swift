import APIClient
import Console
import Foundation

/// The options of an fstab entry or of `mount -o`, translated for `atoll mount`.
struct FstabOptions {
    /// mount(8) and systemd act on these.
    private static let handledByCaller: Set<String> = [
        "defaults", "auto", "noauto", "nofail", "_netdev", "user", "nouser", "users", "nousers", "owner", "noowner", "group", "nogroup",
        "silent", "loud",
    ]
    private static let prefixesOfCaller = ["x-", "X-", "comment=", "user=", "helper=", "uhelper="]
    /// Reads never update access times, so only `strictatime` asks for something else.
    private static let alwaysSet: Set<String> = [
        "nosuid", "nodev", "async", "default_permissions", "nomand", "noiversion", "symfollow",
        "nodiratime", "diratime", "norelatime", "nostrictatime", "lazytime", "nolazytime",
    ]
    /// The argument that each generic option adds or removes. Of two opposites, the later one wins.
    private static let generic: [String: (argument: String, isSet: Bool)] = [
        "ro": ("--read-only", true), "rw": ("--read-only", false),
        "noexec": ("--fuse-option=noexec", true), "exec": ("--fuse-option=noexec", false),
        "noatime": ("--fuse-option=noatime", true), "atime": ("--fuse-option=noatime", false), "relatime": ("--fuse-option=noatime", false),
    ]

    /// Unknown options are among them, for the parser of `atoll mount` to refuse.
    private(set) var arguments: [String] = []
    /// How long to retry while the cluster is unreachable; nil for no limit.
    private(set) var retry: Duration? = .seconds(60)

    init(_ call: HelperCall) throws {
        for option in Self.joiningEndpoints(call.options)
        where !Self.handledByCaller.contains(option) && !Self.prefixesOfCaller.contains(where: option.hasPrefix) {
            if let (argument, isSet) = Self.generic[option] {
                arguments = arguments.filter { $0 != argument } + (isSet ? [argument] : [])
            } else if !Self.alwaysSet.contains(option) {
                try add(option, from: call.tool)
            }
        }
    }

    /// Whether the mount point's entry in /etc/fstab has a `group=` that mount(8) has not passed on.
    func lacksGroup(of point: MountPoint) -> Bool {
        guard !arguments.contains(where: { $0.hasPrefix("--group") }), let table = try? LocalFiles.text("/etc/fstab") else { return false }
        return table.split(separator: "\n").contains { line in
            let fields = line.split(whereSeparator: \.isWhitespace)
            guard fields.count >= 4, !fields[0].hasPrefix("#"), fields[2] == MountPoint.type else { return false }
            return fields[3].split(separator: ",").contains { $0.hasPrefix("group=") }
                && fields[1].replacingOccurrences(of: "\\040", with: " ").split(separator: "/") == point.path.split(separator: "/")
        }
    }

    /// Commas separate both options and endpoints. An address is never an option, so one that follows `endpoint=` continues its list.
    private static func joiningEndpoints(_ options: [String]) -> [String] {
        options.reduce(into: [String]()) { joined, option in
            if joined.last?.hasPrefix("endpoint=") == true, !option.contains("="), APIAddress.parse(option) != nil {
                joined[joined.count - 1] += "," + option
            } else {
                joined.append(option)
            }
        }
    }

    private mutating func add(_ option: String, from tool: HelperCall.Tool) throws {
        let name = String(option.prefix { $0 != "=" })
        func refusal(_ cause: String, _ hint: String) -> CommandFailure { CommandFailure("mount", "-o \(name)", cause, hint: hint) }
        switch name {
        case "retry":
            let value = option.dropFirst("retry=".count)
            guard value == "infinity" || UInt32(value) != nil else { throw refusal("invalid value", "give minutes, or infinity") }
            retry = Int64(value).map { .seconds($0 * 60) }
        // Since util-linux 2.39, mount(8) takes `group=GID` for its own option `group`, and removes it.
        case "gid": arguments.append("--group" + option.dropFirst(name.count))
        case "strictatime": throw refusal("reads do not update access times", "remove the option")
        case "dev", "suid":
            // libfuse's helper adds both to every call.
            guard tool == .mountFuse else { throw refusal("mounts are always nosuid and nodev", "remove the option") }
        case "allow_other":
            guard geteuid() == 0 else { throw refusal("only root's mounts admit other users", "mount it as root") }
        case "token": throw refusal("every user can read mount options", "put the token in a file, and give token-file=PATH")
        case "remount": throw refusal("the options of a mount cannot change", "unmount it and mount it again")
        case "", "foreground", "end-with-input", "fuse-option", "help", "version": throw refusal("not a mount option", "remove it")
        default: arguments.append(option == "follow" ? "--follow=*" : "--" + option)
        }
    }
}

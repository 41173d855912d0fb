import ArgumentParser
import MountHost

/// `atoll unmount`: takes a mount away and waits until its process has committed what it had staged.
struct UnmountVerb: AsyncParsableCommand {
    static let configuration = CommandConfiguration(
        commandName: "unmount", abstract: "Unmount a file system, committing a volume's staged changes.",
        discussion: """
            Example:
              atoll unmount ./mnt
            """,
        aliases: ["umount"])

    @Flag(help: "Detach even if files are open. They stay usable until closed.")
    var lazy = false
    @Argument(help: ArgumentHelp("Mount point.", valueName: "mountpoint"))
    var mountPoint: String

    func run() async throws { try await Unmount.run(MountPoint(mountPoint), lazy: lazy) }
}

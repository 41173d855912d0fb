import Foundation
import Testing

extension Processes {
    /// Mounts that can not be, or not be taken away: one line that says what was asked, of what, why not, and what to do.
    /// Names, kinds, options and places that are wrong in themselves are `MountTests.mistakes`.
    @Suite(.serialized, .enabled(if: LiveMount.obstacle.isEmpty, "mounts can not be had here: \(LiveMount.obstacle)"))
    struct MountMistakeTests {
        private func refuses(_ result: CommandResult, _ line: String, _ location: SourceLocation = #_sourceLocation) {
            #expect(result.status == 1 && result.output + result.errors == "atoll: \(line)\n", "\(result)", sourceLocation: location)
        }

        @Test func ofRoot() throws {
            let cluster = try LocalCluster.shared(regions: ["a"])
            defer { cluster.end() }
            #expect(cluster.run(["volume", "create", "data"]).status == 0)
            let mount = try LiveMount(cluster, "volume/data", at: "v")
            defer { mount.end() }
            let other = cluster.folder.path + "/other"
            #expect(mkdir(other, 0o755) == 0)

            refuses(
                cluster.run(["mount", "volume/data", mount.path]),
                "mount \(mount.path): something is mounted there: volume/data (fuse.atoll); `atoll unmount \(mount.path)` unmounts it")
            #expect(LiveMount.shell("mount -t tmpfs nobodys '\(other)'").status == 0)
            refuses(
                cluster.run(["mount", "volume/data", other]),
                "mount \(other): something is mounted there: nobodys (tmpfs); choose another mount point")
            refuses(
                cluster.run(["unmount", other]),
                "unmount \(other): nobodys (tmpfs) is mounted there and is not an Atoll mount; use umount")
            #expect(LiveMount.shell("umount '\(other)'").status == 0)
            // In use by who has only gone there.
            let inUse = "cd '\(mount.path)' && '\(LocalCluster.program)' unmount '\(mount.path)'"
            refuses(
                LiveMount.shell(inUse),
                "unmount \(mount.path): it is busy: a program has a file or its working directory there; "
                    + "stop it (`fuser -vm \(mount.path)` shows it), or use --lazy")

            // A machine without FUSE, and a container that may not mount.
            let (verb, run) = ("mount volume/data '\(other)'", "run --mount 'volume/data:\(other)' -- true")
            func asked(_ words: String, by wrapper: String) -> CommandResult {
                let variables = "ATOLL_CLUSTER='\(cluster.directory)' ATOLL_ENVIRONMENT=\(cluster.environment)"
                return LiveMount.shell("export \(variables); \(wrapper) '\(LocalCluster.program)' \(words)")
            }
            for words in [verb, run] {
                refuses(
                    asked(words, by: "unshare --mount /bin/sh -c 'mount -t tmpfs none /dev && exec \"$@\"' sh"),
                    "mount /dev/fuse: FUSE is not available on this machine; modprobe fuse; in a container, give it the device /dev/fuse")
            }
            guard LiveMount.has("setpriv") else { return print("setpriv is not here: mounts without CAP_SYS_ADMIN are not tried") }
            refuses(
                asked(verb, by: "setpriv --bounding-set=-sys_admin"),
                "mount \(other): mount failed: Operation not permitted; in a container, give it the device /dev/fuse and CAP_SYS_ADMIN")
            refuses(
                asked(run, by: "setpriv --bounding-set=-sys_admin"),
                "run --mount: not permitted to create a mount namespace; in a container, give it CAP_SYS_ADMIN")
            #expect(mount.unmount().status == 0)
            #expect(LiveMount.shell("grep -c '\(cluster.folder.path)' /proc/mounts").output == "0\n")
        }

        @Test(.enabled(if: OtherUser.obstacle.isEmpty, "another user can not mount here: \(OtherUser.obstacle)"))
        func ofAnotherUser() throws {
            let cluster = try LocalCluster.shared(regions: ["a"])
            defer { cluster.end() }
            #expect(cluster.run(["nfs", "create", "share"]).status == 0)
            let roots = try LiveMount(cluster, "nfs/share", at: "roots")
            defer { roots.end() }
            let user = try OtherUser(cluster)
            defer { user.end() }
            let (own, foreign) = (user.place + "/mnt-nfs", user.place + "/roots")
            #expect(mkdir(foreign, 0o755) == 0)

            refuses(
                user.run("./atoll mount nfs/share \(foreign)"),
                "mount \(foreign): user has no write access to mountpoint \(foreign); choose a directory that you own, or run it as root (sudo)"
            )
            refuses(
                user.run("PATH=/nowhere ./atoll mount nfs/share \(own)"),
                "mount fusermount3: not found, and this user cannot mount without it; install the package fuse3, or run it as root (sudo)"
            )
            refuses(
                user.run("./atoll unmount \(roots.path)"),
                "unmount \(roots.path): Operation not permitted; run it as the user who mounted it")
            #expect(roots.unmount().status == 0)
            guard OtherUser.obstacleOfNamespaces.isEmpty else {
                return print("namespaces of users that end are not tried: \(OtherUser.obstacleOfNamespaces)")
            }
            // A namespace in which no other can be made, as some machines have it for all.
            let none = "echo 0 > /proc/sys/user/max_user_namespaces"
            refuses(
                user.run(
                    "unshare --user --map-current-user --keep-caps /bin/sh -c \"\(none) && exec ./atoll run --mount nfs/share:\(own) -- true\""
                ),
                "run --mount: unprivileged user namespaces are disabled; run it as root (sudo), or allow them: "
                    + "sysctl kernel.unprivileged_userns_clone=1, kernel.apparmor_restrict_unprivileged_userns=0, user.max_user_namespaces above 0"
            )
        }
    }
}

import Foundation
import Testing

extension Processes {
    /// Who may do what in a mount that many users share: their groups, sticky and set-group-id directories, set-id bits. The rules are
    /// those of inode(7), and both kinds have the same.
    @Suite(.serialized, .enabled(if: Person.obstacle.isEmpty, "the rights of users can not be tried here: \(Person.obstacle)"))
    struct MountRuleTests {
        /// Users of no group but their own, one who is in the group `team` too, and one whose directory it is.
        private let ann = Person(7_001)
        private let bob = Person(7_002)
        private let member = Person(7_003, in: [7_100, 7_101])
        private let keeper = Person(7_004)

        @Test func rightsOfBothKinds() throws {
            let cluster = try LocalCluster.shared(regions: ["a"])
            defer { cluster.end() }
            #expect(cluster.run(["nfs", "create", "share"]).status == 0)
            #expect(cluster.run(["volume", "create", "data"]).status == 0)
            for source in ["nfs/share", "volume/data"] {
                let mount = try LiveMount(cluster, source, at: source.replacing("/", with: "-"))
                defer { mount.end() }
                try groups(mount)
                try setGroupID(mount)
                try sticky(mount)
                try setID(mount)
                let list = "find . -mindepth 1 -printf '%p %m %U:%G\\n' | sort"
                let before = LiveMount.shell(list, in: mount.path).output
                #expect(before.split(separator: "\n").count > 12, "\(before)")
                let end = mount.unmount()
                #expect(end.status == 0, "\(source): \(end)")
                // As everybody else sees them, a volume's after their commit.
                let again = try LiveMount(cluster, source, at: source.replacing("/", with: "-"))
                defer { again.end() }
                #expect(LiveMount.shell(list, in: again.path).output == before, "\(source)")
                #expect(again.unmount().status == 0)
            }
        }

        private func root(_ line: String, in mount: LiveMount, _ location: SourceLocation = #_sourceLocation) {
            let result = LiveMount.shell("set -e; " + line, in: mount.path)
            #expect(result.status == 0, "\(mount.path): \(line): \(result.output)", sourceLocation: location)
        }

        private func may(
            _ person: Person, _ line: String, in mount: LiveMount, _ expected: String = "", _ location: SourceLocation = #_sourceLocation
        ) {
            let result = person.run(line, in: mount)
            #expect(
                result.status == 0 && result.output == expected, "\(mount.path): \(person.user): \(line): \(result)",
                sourceLocation: location)
        }

        /// `says` is the kernel's word for why: EACCES "Permission denied", EPERM "Operation not permitted".
        private func mayNot(
            _ person: Person, _ line: String, in mount: LiveMount, _ says: String, _ location: SourceLocation = #_sourceLocation
        ) {
            let result = person.run(line, in: mount)
            #expect(
                result.status != 0 && result.output.contains(says), "\(mount.path): \(person.user): \(line): \(result)",
                sourceLocation: location)
        }

        /// Whoever is in a file's group by a supplementary group alone has the rights of the group.
        private func groups(_ mount: LiveMount) throws {
            root("echo plan > plan; chown 0:7100 plan; chmod 660 plan; mkdir room; chown 0:7101 room; chmod 770 room", in: mount)
            may(
                member, "cat plan && echo more >> plan && echo x > room/new && mv room/new room/moved && rm room/moved", in: mount, "plan\n"
            )
            #expect(mount.text("plan") == "plan\nmore\n")
            mayNot(ann, "cat plan", in: mount, "Permission denied")
            mayNot(ann, "echo x >> plan", in: mount, "Permission denied")
            mayNot(ann, "ls room", in: mount, "Permission denied")
            // The owner gives a file to a group of theirs, and to no other.
            root("mkdir open; chmod 777 open", in: mount)
            may(member, "echo x > open/mine && chgrp 7100 open/mine && stat -c %u:%g open/mine", in: mount, "7003:7100\n")
            mayNot(member, "chgrp 7200 open/mine", in: mount, "Operation not permitted")
            mayNot(member, "chown 7001 open/mine", in: mount, "Operation not permitted")
        }

        /// What is made in a directory with the bit has its group, and directories have the bit too.
        private func setGroupID(_ mount: LiveMount) throws {
            root("mkdir team; chown 0:7100 team; chmod 2777 team", in: mount)
            let made = "umask 022; : > team/file; mkdir team/sub; : > team/sub/deep; mkfifo team/pipe; ln -s file team/link; : > open/plain"
            may(
                member, made + "; stat -c \"%g %a\" team/file team/sub team/sub/deep team/pipe open/plain; stat -c %g team/link", in: mount,
                "7100 644\n7100 2755\n7100 644\n7100 644\n7003 644\n7100\n")
            // A file is given the rights of its group only by who has them.
            may(member, "chmod 2755 team/file && stat -c %a team/file", in: mount, "2755\n")
            may(ann, "echo x > team/hers && chmod 2755 team/hers && stat -c \"%g %a\" team/hers", in: mount, "7100 755\n")
        }

        /// In a sticky directory an entry is removed, renamed or replaced by its owner, the directory's, and root.
        private func sticky(_ mount: LiveMount) throws {
            root("mkdir drop; chown 7004 drop; chmod 1777 drop", in: mount)
            may(ann, "echo hers > drop/hers; echo too > drop/too; echo third > drop/third; mkdir drop/dir", in: mount)
            may(bob, "echo his > drop/his", in: mount)
            for line in ["rm -f drop/hers", "mv drop/hers drop/taken", "mv -f drop/his drop/hers", "rmdir drop/dir"] {
                mayNot(bob, line, in: mount, "Operation not permitted")
            }
            may(ann, "mv drop/hers drop/renamed && rm drop/renamed && rmdir drop/dir", in: mount)
            may(keeper, "rm -f drop/too", in: mount)
            root("rm drop/third", in: mount)
            may(bob, "ls drop", in: mount, "his\n")
        }

        /// A program that runs with its owner's rights loses that when somebody changes it, or gives it away; root's writes leave it.
        private func setID(_ mount: LiveMount) throws {
            root("for n in written cut emptied given roots; do echo tool > $n; chmod 6777 $n; done", in: mount)
            may(bob, "echo more >> written && truncate -s 2 cut && : > emptied", in: mount)
            root("echo more >> roots; chown 7001 given", in: mount)
            let modes = LiveMount.shell("stat -c '%n %a' written cut emptied given roots", in: mount.path).output
            #expect(modes == "written 777\ncut 777\nemptied 777\ngiven 777\nroots 6777\n", "\(mount.path)")
        }
    }
}

/// A user by number, with a group of the same number and others beside it.
private struct Person {
    static let obstacle = LiveMount.obstacle.isEmpty && !LiveMount.has("setpriv") ? "the package util-linux is missing" : LiveMount.obstacle

    let user: Int
    private let groups: String

    init(_ user: Int, in groups: [Int] = []) {
        self.user = user
        self.groups = groups.isEmpty ? "--clear-groups" : "--groups=" + groups.map(String.init).joined(separator: ",")
    }

    /// A line of the shell without apostrophes. Its names are relative: nobody needs a right to what is above the mount.
    func run(_ line: String, in mount: LiveMount) -> CommandResult {
        LiveMount.shell("LC_ALL=C setpriv --reuid=\(user) --regid=\(user) \(groups) /bin/sh -c '\(line)'", in: mount.path)
    }
}

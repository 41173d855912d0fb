import FileAPI
import Primitives
import Testing

@testable import FUSEMount

/// The kernel asks for the access control lists of whatever others than its owner use: a node is asked only where there is one.
@Suite struct ListTests {
    private let file = FileOfBytes([])

    private func mount(believing seconds: Double) -> MountedFiles {
        var options = MountOptions(kind: .nfs, source: "nfs/test")
        options.attributeSeconds = seconds
        return MountedFiles(endpoint: file, options: options)
    }

    @Test func nobodyIsAskedForAListThatIsNotThere() async throws {
        let mount = mount(believing: 3_600)
        let number = try await mount.lookup(NodeTable.root, Array("f".utf8)).number
        #expect(
            mount.xattrs.isMissingACL(number, AccessControlList.accessName)
                && mount.xattrs.isMissingACL(number, AccessControlList.defaultName))
        #expect(!mount.xattrs.isMissingACL(number, Array("user.k".utf8)))
        let failure = await #expect(throws: FileFailure.self) {
            try await mount.xattrs.remove(number, AccessControlList.defaultName)
        }
        #expect(failure?.code == .noData)
        let list = try AccessControlList(owner: 6, users: [.init(id: 5, rights: 4)], group: 4, mask: 4, other: 0).xattr
        try await mount.xattrs.set(number, AccessControlList.accessName, list, flags: 0)
        // Not known until attributes are told again.
        #expect(!mount.xattrs.isMissingACL(number, AccessControlList.accessName))
        #expect(try await mount.xattrs.get(number, AccessControlList.accessName) == list)
        _ = try await mount.status(number)
        #expect(
            !mount.xattrs.isMissingACL(number, AccessControlList.accessName)
                && mount.xattrs.isMissingACL(number, AccessControlList.defaultName))
    }

    /// Where the kernel asks for attributes each time, so does the mount for lists.
    @Test func whatIsNotBelievedIsAskedFor() async throws {
        let mount = mount(believing: 0)
        let number = try await mount.lookup(NodeTable.root, Array("f".utf8)).number
        #expect(!mount.xattrs.isMissingACL(number, AccessControlList.accessName))
    }
}

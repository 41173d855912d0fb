/// Names of extended attributes that are not stored: reading one is a request to the leader of a network file system.
package enum ReservedXattr {
    /// The name of an extended attribute that every directory seems to have behind a change in the same compound: which
    /// directories that has changed, and their change ids before and after it (array of `ChangeInfo`).
    package static let changeInfo = Array("atoll.change_info".utf8)

    /// As well every object of a network file system seems to have one that says where it is: a path from the root, the first of several.
    package static let place = Array("atoll.path".utf8)

    /// Reading this attribute marks a file as open. The file then stays for at least ten minutes, even if its last name is removed.
    package static let hold = Array("atoll.hold".utf8)
}

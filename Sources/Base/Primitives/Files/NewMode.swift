/// The mode of something that is to be made, in one word: the bits that it gets, and from bit 16 on those that the umask of the program
/// took away. A default access control list of the directory decides in place of the umask (acl(5), "object creation"), and whether
/// there is one is known only where the object is made.
package enum NewMode {
    /// `asked` is what the program gave to open(2), mkdir(2) or mknod(2).
    package static func word(_ asked: UInt32, umask: UInt32) -> UInt32 {
        asked & 0o7777 & ~(umask & 0o777) | (asked & umask & 0o777) << 16
    }

    /// The bits it gets where there is no default list.
    package static func masked(_ word: UInt32) -> UInt32 { word & 0o7777 }
    /// What the program gave.
    package static func asked(_ word: UInt32) -> UInt32 { word & 0o7777 | word >> 16 & 0o777 }
}

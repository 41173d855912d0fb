/// What is new in the journal of a session (`SessionOptions.journal`): its entries, in order, are what a later session begins with.
package struct JournalPart: Sendable {
    /// How far somebody has had a journal.
    package struct Place: Hashable, Sendable {
        /// Grows each time that the journal begins anew.
        package let generation: UInt64
        /// Changes of it.
        package let count: Int
        package init(generation: UInt64, count: Int) {
            self.generation = generation
            self.count = count
        }
    }

    package let entries: [[UInt8]]
    /// They take the place of all that was had before: the session stands on another version, or has staged a lot.
    package let beginsAnew: Bool
    package let end: Place
    package init(entries: [[UInt8]], beginsAnew: Bool, end: Place) {
        self.entries = entries
        self.beginsAnew = beginsAnew
        self.end = end
    }
}

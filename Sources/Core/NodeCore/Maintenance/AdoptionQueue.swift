import Primitives

/// Chunks that applied commands reference and that should arrive here by push. Those that do not arrive are handed over for repair.
struct AdoptionQueue {
    /// Chunks that a command named, and that whoever made them pushes here. They are looked at after a while, and again as long as some of
    /// them, or of those named before, have come between: a link takes its time, and what is fetched beside a push crosses it twice.
    struct Adoption {
        /// In the order in which they were named.
        let number: UInt64
        let group: GroupID
        /// When they were named, or last found worth waiting for.
        var since: Instant
        var chunks: [ChunkReference]

        /// Of the next look.
        var at: Instant { since + AdoptionQueue.pause }
    }

    /// Chunks of one adoption in one query to the store.
    static let auditSize = 1_024
    /// The time between two audits of an adoption.
    private static let pause = Duration.seconds(5)
    private static let auditLimit = 64

    private var waiting = BoundedQueue<Adoption>(capacity: 4_096)
    private var audits = OrderedTable<WaitToken, Adoption>()
    private var lastNumber: UInt64 = 0
    /// The adoptions for which chunks have arrived within the last three pauses.
    private var arrivals: [(number: UInt64, at: Instant)] = []

    /// For each group without a replica here, when a replica's query last led to an adoption.
    private var prompted = OrderedTable<GroupID, Instant>()

    /// Returns true at most once in each pause for a group. Replicas repeat their queries much more often.
    mutating func acceptsPrompt(for group: GroupID, now: Instant) -> Bool {
        for old in prompted.keys(where: { $0 + Self.pause <= now }) { prompted[old] = nil }
        guard !prompted.contains(group) else { return false }
        prompted[group] = now
        return true
    }

    /// Returns false if the queue is full.
    mutating func add(_ chunks: [ChunkReference], of group: GroupID, now: Instant) -> Bool {
        lastNumber += 1
        return requeue(Adoption(number: lastNumber, group: group, since: now, chunks: chunks))
    }

    /// Returns false if the queue is full.
    mutating func requeue(_ adoption: Adoption) -> Bool { waiting.push(adoption) }

    mutating func takeDue(now: Instant) -> Adoption? {
        guard !waiting.isEmpty, audits.count < Self.auditLimit, let first = waiting.first, first.at <= now else { return nil }
        return waiting.pop()
    }

    /// Queries the store for the adoption's first chunks.
    mutating func beginAudit(_ adoption: Adoption, token: WaitToken, into effects: inout [Effect]) {
        audits[token] = adoption
        effects.append(.chunks(.audit(Array(adoption.chunks.prefix(Self.auditSize)), token)))
    }

    mutating func endAudit(_ token: WaitToken) -> Adoption? { audits.remove(token) }

    mutating func noteArrival(for adoption: Adoption, now: Instant) {
        arrivals.removeAll { $0.number >= adoption.number || $0.at + Self.pause * 3 < now }
        arrivals.append((adoption.number, now))
    }

    /// Whether chunks of this adoption, or of an earlier one whose pushes may precede its own, have arrived while it waited.
    /// Later adoptions do not count: a lost push would then be awaited for as long as clients write.
    func isAdvancing(_ adoption: Adoption) -> Bool { arrivals.contains { $0.number <= adoption.number && $0.at > adoption.since } }
}

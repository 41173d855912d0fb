import FUSEMount
import FileAPI

extension PathExplanation.Wait {
    /// What was waited for, for people.
    var words: String {
        func counted(_ one: String, _ many: String) -> String { "\(count) \(count == 1 ? one : many)" }
        return switch TimePart.Cause(rawValue: cause) {
        case .link: "link to \(region), \(counted("round trip", "round trips"))"
        case .leader: "finding the file system's leader"
        case .answer: "reply from \(region); the node there reports no breakdown"
        case .log: "log disk in \(region)"
        case .quorum: "replica quorum, leader in \(region)"
        case .store: "chunk disk in \(region)"
        case .copies: "replication of new data, last copy in \(region)"
        case .chunks: "\(counted("chunk", "chunks")) from \(region)"
        case .lock: "lock held by another client"
        case .delegation: "NFS client holding a delegation"
        case .replica: "replica in \(region) to catch up"
        case .turn: "earlier operations on the same file"
        case nil: "\(cause) in \(region)"
        }
    }
}

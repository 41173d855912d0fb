import CCommit
import Console

/// The output of `--version`, such as `0.1.0 (abc1234)`. JSON fields and version comparisons use `AtollVersion.text`.
enum BuildVersion {
    static var text: String {
        let commit = String(cString: atoll_commit())
        return commit.isEmpty ? AtollVersion.text : "\(AtollVersion.text) (\(commit))"
    }
}

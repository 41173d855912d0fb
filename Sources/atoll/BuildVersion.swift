import CCommit
import Primitives

/// The output of `--version`, such as `0.2.0 (abc1234)`. JSON fields and version comparisons use `Release.number`.
enum BuildVersion {
    static var text: String {
        let commit = String(cString: atoll_commit())
        return commit.isEmpty ? Release.number : "\(Release.number) (\(commit))"
    }
}

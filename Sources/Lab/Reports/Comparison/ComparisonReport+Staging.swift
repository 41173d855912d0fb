internal import Workloads

extension ComparisonReport {
    /// Whether a volume only stages this operation. Its time then excludes the commit, so it is not comparable on its own with
    /// the time on NFS, where the change is durable and visible.
    package func isStagedOnly(_ operation: String) -> Bool {
        switch WorkloadOperation(rawValue: operation) {
        case .createWriteClose, .rename, .remove, .putFile, .write, .sync, .close, .makeDirectory, .setattr, .copyRange: true
        default: false
        }
    }
}

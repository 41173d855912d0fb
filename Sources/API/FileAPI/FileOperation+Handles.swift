extension FileOperation {
    /// It names an open file, which ends with its session, or what a registered client has: where that fails with `badHandle` a new session
    /// would not know it either. Of all others that failure says that the session has ended.
    package var usesHandle: Bool {
        switch self {
        case .read, .write, .sync, .flush, .close, .lock, .unlock, .testLock: true
        case .client(.lock), .client(.unlock), .client(.complete), .client(.delegate): true
        case .asClient(let operation, _), .sequenced(let operation, _): operation.usesHandle
        case .mount(.reclaimLock): true
        case .mount(let step): step.operation?.usesHandle ?? false
        default: false
        }
    }
}

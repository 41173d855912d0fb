/// A mount is over once its reader has ended, or once it was asked to end and its grace period has passed.
final class MountEnd: Sendable {
    private let (left, tellLeft) = AsyncStream.makeStream(of: Void.self, bufferingPolicy: .bufferingNewest(1))
    private let (ends, tellEnd) = AsyncStream.makeStream(of: Void.self, bufferingPolicy: .bufferingNewest(1))

    func over() {
        tellEnd.finish()
        tellLeft.finish()
    }
    func leave() { tellLeft.finish() }

    func ended(after grace: () -> Duration) async {
        for await _ in left {}
        let grace = grace()
        await withTaskGroup(of: Void.self) { group in
            group.addTask { [ends] in for await _ in ends {} }
            group.addTask { try? await Task.sleep(for: grace) }
            await group.next()
            group.cancelAll()
        }
    }
}

import FileAPI
import Primitives

// Clients with `ClientPlan.readsDirectly`. Each read first requests a layout, then tries the holders, and then falls back to the session.
// The checkers judge the result like that of any other read.
extension ClientPool {
    /// One layout in eight is used up to 10 s late, so that its chunks can be moved, repaired or collected meanwhile.
    private static var lateLayouts: (oneIn: Int, milliseconds: Int) { (8, 10_000) }

    /// The request that precedes `operation`; nil if there is none.
    mutating func locateRequest(before operation: FileOperation, _ index: Int) -> LocateRequest? {
        guard clients[index].plan.readsDirectly, case .read(let handle, _, _) = operation, let job = clients[index].job, !job.hasLocated
        else { return nil }
        return clients[index].chance.below(2) == 0 ? .files([job.path]) : .range(handle, offset: 0)
    }

    mutating func located(_ index: Int, _ layouts: ContentLayouts, _ world: inout World) {
        clients[index].job?.hasLocated = true
        guard layouts.files.contains(where: { $0 != nil }) else { return schedule(index, after: 1_000, &world) }
        clients[index].job?.layouts = layouts
        var delay: Int64 = 1_000
        if clients[index].chance.below(Self.lateLayouts.oneIn) == 0 {
            delay += Int64(clients[index].chance.below(Self.lateLayouts.milliseconds)) * 1_000_000
        }
        schedule(index, after: delay, &world)
    }

    /// Reads the whole file as the layout describes it. After a failure the job stays at its read, which then goes to the session.
    mutating func readLocated(_ index: Int, _ layouts: ContentLayouts, _ world: inout World) {
        let node = clients[index].node
        let (bytes, delay) = world.readFromHolders(0..<UInt64.max, of: layouts, at: node, over: &clients[index].holderConnections)
        clients[index].job?.layouts = nil
        if let bytes {
            clients[index].job?.read = bytes
            clients[index].job?.step += 1
        }
        schedule(index, after: delay, &world)
    }
}

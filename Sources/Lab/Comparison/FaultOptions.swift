package import Primitives
internal import SettingsFiles
internal import Simulation
package import Workloads

/// Which faults a comparison injects: built-in schedules, one after the other, or the schedule of a file.
package struct FaultOptions: Sendable {
    /// A selection of faults that cannot run.
    package struct Refusal: Error, Sendable, CustomStringConvertible {
        package let description: String
    }

    private static let builtIn: [FaultKind] = [.cutLink, .partition, .primaryLost]
    /// The healthy time before a built-in fault.
    private static let lead = Duration.milliseconds(1_500)

    /// Of each built-in fault; nil for 10 s.
    private let duration: Duration?
    /// The value of `--faults`: names of built-in schedules, separated by commas, or a path.
    package let selection: String?
    private var kinds: [FaultKind]
    private var file: FaultSchedule?
    /// Whether an option asked for faults. Otherwise they run only after workloads.
    package let isRequested: Bool

    /// A `selection` takes effect in `resolved`.
    package init(duration: Duration? = nil, cutsLink: Bool = false, selection: String? = nil) {
        self.duration = duration
        self.selection = selection
        kinds = cutsLink ? Self.builtIn : [.partition, .primaryLost]
        isRequested = duration != nil || cutsLink || selection != nil
    }

    /// Reads the selection and checks it against a cluster. `nodes` has the region of each node.
    package func resolved(map: RegionMap, nodes: [RegionID], warn: (String) -> Void) throws -> FaultOptions {
        guard let selection else { return self }
        var copy = self
        let names = selection.split(separator: ",", omittingEmptySubsequences: false)
        copy.kinds = names.compactMap { name in Self.builtIn.first { $0.rawValue == String(name) } }
        guard Set(nodes).count > 1 else { throw Refusal(description: "--faults needs at least two regions") }
        if copy.kinds.count == names.count {
            guard Set(copy.kinds).count == names.count else { throw Refusal(description: "--faults \(selection): duplicate name") }
            return copy
        }
        let text: String
        do throws(SettingsError) {
            text = try InputText.read(selection)
        } catch {
            let known: String = Self.builtIn.map(\.rawValue).joined(separator: ", ")
            throw Refusal(description: "--faults \(selection): \(error.reason); give a schedule file, or some of \(known)")
        }
        guard duration == nil else {
            throw Refusal(description: "--fault-seconds has no effect on the schedule in \(selection); set for_s there")
        }
        do throws(SettingsError) {
            let (schedule, unused) = try FaultSchedule.read(try SettingsFile.parse(text, name: selection), map: map, nodes: nodes)
            if !unused.isEmpty { warn("\(selection): only atoll simulate uses \(unused.joined(separator: ", "))") }
            copy.kinds = []
            copy.file = schedule
        } catch {
            throw Refusal(description: error.description)
        }
        return copy
    }

    package func check(regions: Int) throws {
        guard regions < 3, kinds.contains(.cutLink) else { return }
        let option = selection == nil ? "--cut-link" : "--faults cut-link"
        throw ComparisonError("\(option) needs three regions; with fewer, a cut link is the same as the fault partition")
    }

    /// `farthest` is the region with the longest round trip to the primary.
    func schedules(primary: RegionID, farthest: RegionID) -> [FaultSchedule] {
        if let file { return [file] }
        let end: Duration = Self.lead + (duration ?? .seconds(10))
        return kinds.map { kind -> FaultSchedule in
            let action: FaultSchedule.Action =
                switch kind {
                case .cutLink: .partition(farthest, primary)
                case .partition: .isolate(farthest)
                case .primaryLost: .crash([FaultSchedule.Place(primary)])
                case .schedule: preconditionFailure("not a built-in schedule")
                }
            return FaultSchedule([FaultSchedule.Entry(action, start: Self.lead, end: end)])
        }
    }
}

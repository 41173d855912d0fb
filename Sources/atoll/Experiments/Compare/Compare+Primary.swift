import Comparison
import Workloads

extension Compare {
    /// The primary region of a running cluster without `--primary`: the trace's home, or the cluster's first region.
    func defaultPrimary(among regions: [String]) throws -> String {
        guard let trace else { return regions[0] }
        do throws(SettingsError) {
            return RegionChoice.primary(among: regions, home: RegionChoice.home(of: try WorkloadTraceFile.read(trace), moves: mapRegion))
        } catch {
            throw CommandFailure.usage("compare", "", error.description)
        }
    }
}

package import FileAPI
import FileService
package import Primitives
package import Workloads

/// Where cells run: on which file system, with whose content.
package struct CellPlace: Sendable {
    package var filesystem: FilesystemID
    package var inputs: InputSet
    package var stamp: ContentStamp
    package init(filesystem: FilesystemID, inputs: InputSet, stamp: ContentStamp) {
        self.filesystem = filesystem
        self.inputs = inputs
        self.stamp = stamp
    }
}

/// A client and where it works.
package struct Cell: Sendable {
    package var cursor: any ClientCursor
    package var place: CellPlace
    package init(_ cursor: any ClientCursor, at place: CellPlace) {
        self.cursor = cursor
        self.place = place
    }
}

/// What a cell came to.
package struct CellResult: Sendable {
    package var samples: [Sample]
    /// As it ended.
    package var cursor: any ClientCursor
    /// Why it ended early, if it did.
    package var gaveUp: FileFailure?
    /// The time from its first step to its last, if that differs from the time that `CellRunner.run` took.
    var took: Duration?
    package init(samples: [Sample], cursor: any ClientCursor, stopped: FileFailure? = nil) {
        self.samples = samples
        self.cursor = cursor
        gaveUp = cursor.gaveUp ?? stopped
    }

    package var put: WorkloadCursor.PutCounts { cursor.put }
}

/// Carries out cells, at the same time where there are several. The live world makes calls and looks at
/// the clock; the simulated one lets virtual time pass.
package protocol CellRunner: Sendable {
    /// Results in the order of the cells; `note` is told now and then how far the preparation is.
    func run(_ cells: [Cell], note: @escaping @Sendable (WorkloadCursor.PutCounts) -> Void) async -> [CellResult]
}

extension CellRunner {
    func run(_ cursors: [WorkloadCursor], at place: CellPlace, note: @escaping @Sendable (WorkloadCursor.PutCounts) -> Void) async
        -> [CellResult]
    { await run(cursors.map { Cell($0, at: place) }, note: note) }
}

/// Cells against a cluster that answers calls.
struct LiveCells: CellRunner {
    let client: any WorkloadClient
    let clock: any RunClock
    let options: ComparisonOptions

    /// All mounts are made before the first cell starts, and removed after the last has ended, so neither disturbs a measurement.
    func run(_ cells: [Cell], note: @escaping @Sendable (WorkloadCursor.PutCounts) -> Void) async -> [CellResult] {
        let mounted = await cells.concurrently(width: .max) { cell -> Result<(any TimedSession)?, FileFailure> in
            // A trace holds the kernel's requests, not system calls, so it always uses the model.
            guard !(cell.cursor is TraceCursor), cell.cursor.mountRoot != nil else { return .success(nil) }
            do { return .success(try await options.mounts?.mount(cell.place.filesystem, for: cell.cursor.task)) } catch {
                return .failure(FileFailure(.ioError, operation: "mount", object: cell.cursor.title, cause: "\(error)"))
            }
        }
        let results = await zip(cells, mounted).concurrently(width: .max) { cell, mount -> CellResult in
            do throws(FileFailure) {
                let driver = CellDriver(
                    client: client, clock: clock, filesystem: cell.place.filesystem, inputs: cell.place.inputs, stamp: cell.place.stamp,
                    recorder: options.recorder, mount: try mount.get(), modelsMounts: options.modelsMounts)
                let began = clock.now()
                var result = await driver.run(cell.cursor, note: note)
                result.took = clock.now() - began
                return result
            } catch {
                return CellResult(samples: [], cursor: cell.cursor, stopped: error)
            }
        }
        await mounted.compactMap { try? $0.get() }.concurrently(width: .max) { await $0.close() }
        return results
    }
}

import Foundation

/// Threads of one mount write until they reach a quota, which is constant, or is lowered and raised meanwhile.
///
/// `QuotaWriter` checks what the writing host sees. This type checks what other hosts see: every version of a volume, or a second
/// mount of a network file system.
final class QuotaRounds {
    private static let (constantQuota, ampleQuota) = (2 << 20, 64 << 20)

    private let run: ScenarioRun
    private let isConstant: Bool
    private let mount: HostMount
    private let volume: HostVolume?
    private let observer: HostMount?
    private let reader: HostReader
    private var random: HostRandom

    init(_ run: ScenarioRun, onVolume: Bool, isConstant: Bool) throws {
        self.run = run
        self.isConstant = isConstant
        random = run.newRandom()
        let quota = ["--quota-bytes", "\(isConstant ? Self.constantQuota : Self.ampleQuota)"]
        volume = onVolume ? try HostVolume(run, quota) : nil
        let source = try volume?.source ?? run.createNetworkFilesystem(quota)
        mount = try run.mount(source, as: "writer", in: .away, onVolume ? ["--commit-every", "1"] : [])
        observer = onVolume ? nil : try run.mount(source, as: "observer", in: .home, ["--read-only"])
        reader = try HostReader(run)
    }

    func check() throws {
        try run.rounds(atLeast: 2) { _ in
            let writers = try (0...random.below(3)).map { _ in try QuotaWriter(run, in: mount, isStrict: isConstant) }
            try run.alongside(threads: writers.count) { index, isActive, random in
                try writers[index].write(while: isActive, &random)
            } body: {
                if !isConstant { try changeQuota(under: writers) }
            }
            try checkOtherHosts(writers)
            for writer in writers { try HostFile.remove(mount[writer.name]) }
            if volume != nil { try mount.commit(&random) }
        }
    }

    /// Lowers the quota to below or just above the current use, and raises it again.
    private func changeQuota(under writers: [QuotaWriter]) throws {
        for _ in 0...random.below(2) {
            let used = writers.reduce(0) { $0 + $1.progress.acknowledged }
            for quota in [4_096 + random.below(used + (1 << 20)), Self.ampleQuota] {
                let kind = volume == nil ? "nfs" : "volume"
                try run.cluster.require([kind, "configure", volume?.name ?? run.scenario.rawValue, "--quota-bytes", "\(quota)"])
                usleep(UInt32(random.below(150_000)))
                if random.oneIn(2) { try commitUnderWriters(writers) }
            }
        }
    }

    /// The commit may fail for lack of space. If it succeeds, it has published everything that was synced before.
    private func commitUnderWriters(_ writers: [QuotaWriter]) throws {
        let synced = writers.map(\.progress.synced)
        guard let volume, (try? mount.commitOnce()) != nil else { return }
        try volume.inspect { directory in
            for (writer, least) in zip(writers, synced) { try expect(writer, atLeast: least, in: directory) }
        }
    }

    private func checkOtherHosts(_ writers: [QuotaWriter]) throws {
        func expectComplete(in directory: String) throws {
            for writer in writers {
                let size = writer.progress.acknowledged
                try reader.expectPrefix(of: writer.content, sizes: size...size, in: HostFile("\(directory)/\(writer.name)"))
            }
        }
        if let observer { try run.step("on another host") { try expectComplete(in: observer.path) } }
        guard let volume else { return }
        // One commit may fail to report the writes that were dropped.
        if !isConstant { try? mount.commitOnce() }
        try run.step("committing the acknowledged writes") { try mount.commit(&random) }
        try volume.inspect(expectComplete)
        try volume.inspectNewVersions { directory in
            for writer in writers where access("\(directory)/\(writer.name)", F_OK) == 0 { try expect(writer, atLeast: 0, in: directory) }
        }
    }

    private func expect(_ writer: QuotaWriter, atLeast size: Int, in directory: String) throws {
        // A write that is in flight can be published before the writer has counted it.
        let most = writer.progress.highest + (isConstant ? 0 : QuotaWriter.writeSizeMax)
        try reader.expectPrefix(of: writer.content, sizes: size...most, in: HostFile("\(directory)/\(writer.name)"))
    }
}
